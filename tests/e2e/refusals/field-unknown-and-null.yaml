# operator InvalidSpec: spec.brokers.replication.Sync: unknown field
# 1.30 api-server: spec.brokers.replication.Sync: unknown field
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: field-unknown-and-null }
spec:
  brokers:
    replication: { Sync }
    storage: { size: 10Gi }
