# operator UnsupportedVersionJump: spec.version: one minor version up or down at a time
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-jumps-over-a-version }
spec:
  version: "1.0.0"
  nameServers: { replicas: 1 }
  brokers:
    groups: 1
    replicasPerGroup: 1
    storage: { size: 10Gi }
---
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-jumps-over-a-version }
spec:
  version: "1.9.0"
  nameServers: { replicas: 1 }
  brokers:
    groups: 1
    replicasPerGroup: 1
    storage: { size: 10Gi }
