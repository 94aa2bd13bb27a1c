# operator InvalidSpec: spec.brokers.replication.Sync: unknown field
apiVersion: gantry.rs/v1alpha1
kind: RocketMQCluster
metadata: { name: field-unknown-and-null }
spec:
  version: "0.1.0"
  brokers:
    replication: { Sync }
    storage: { size: 10Gi }
