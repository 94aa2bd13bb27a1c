# operator InvalidSpec: spec.version: must be a semantic version, such as 1.0.0
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: version-that-is-none }
spec:
  version: latest
  brokers:
    storage: { size: 10Gi }
