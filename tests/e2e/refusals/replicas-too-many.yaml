# api-server: spec.brokers.replicasPerGroup: should be less than or equal to 5
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: replicas-too-many }
spec:
  brokers:
    replicasPerGroup: 6
    storage: { size: 10Gi }
