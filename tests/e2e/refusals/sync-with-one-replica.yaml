# api-server: spec.brokers.replication.mode: set replicasPerGroup to 2 or more, or the mode to Async
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: sync-with-one-replica }
spec:
  brokers:
    replicasPerGroup: 1
    replication: { mode: Sync }
    storage: { size: 10Gi }
