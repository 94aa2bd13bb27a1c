# api-server: spec.brokers.fenced: unknown field
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: fenced-member }
spec:
  brokers:
    fenced: [{ group: 0, ordinal: 1 }]
    storage: { size: 10Gi }
