# api-server: spec.brokers.replication.requiredAcks: only with replication.mode Sync, and at most replicasPerGroup
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: required-acks-of-more-than-there-are }
spec:
  brokers:
    replicasPerGroup: 2
    replication: { mode: Sync, requiredAcks: 3 }
    storage: { size: 10Gi }
