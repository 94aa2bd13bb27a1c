# operator InvalidSpec: spec.brokers.resources.limits.memory: must be an amount
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: amount-of-memory-in-words }
spec:
  brokers:
    resources: { limits: { memory: lots } }
    storage: { size: 10Gi }
