# api-server: spec.brokers.group: unknown field
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: field-unknown }
spec:
  brokers:
    group: 3
    storage: { size: 10Gi }
