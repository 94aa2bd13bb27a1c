# api-server: spec.brokers.replication.requiredAcks: only with replication.mode Sync, and at most replicasPerGroup
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: required-acks-in-mode-async }
spec:
  brokers:
    replication: { mode: Async, requiredAcks: 2 }
    storage: { size: 10Gi }
