# api-server: spec.brokers.replication.requiredAcks: should be greater than or equal to 2
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: required-acks-of-one }
spec:
  brokers:
    replication: { mode: Sync, requiredAcks: 1 }
    storage: { size: 10Gi }
