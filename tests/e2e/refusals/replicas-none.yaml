# api-server: spec.brokers.replicasPerGroup: should be greater than or equal to 1
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: replicas-none }
spec:
  brokers:
    replicasPerGroup: 0
    storage: { size: 10Gi }
