# api-server: spec.brokers.storage.commitLog: unknown field
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: second-volume }
spec:
  brokers:
    storage: { size: 10Gi, commitLog: { size: 10Gi } }
