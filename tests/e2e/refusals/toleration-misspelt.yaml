# operator InvalidSpec: spec.brokers.scheduling.tolerations[0].operator: must be one of Exists, Equal
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: toleration-misspelt }
spec:
  brokers:
    scheduling: { tolerations: [{ key: mq, operator: exists }] }
    storage: { size: 10Gi }
