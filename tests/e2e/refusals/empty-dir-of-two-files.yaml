# operator InvalidSpec: spec.brokers.storage.size: must be at least 64Mi
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: empty-dir-of-two-files }
spec:
  brokers:
    storage: { type: EmptyDir, size: 32Mi }
