# api-server: spec.brokers.scheduling.tolerations[0].efect: unknown field
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: toleration-with-misspelt-key }
spec:
  brokers:
    scheduling: { tolerations: [{ key: dedicated, operator: Exists, efect: NoSchedule }] }
    storage: { size: 10Gi }
