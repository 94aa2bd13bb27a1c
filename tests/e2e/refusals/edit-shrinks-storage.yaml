# operator ShrinkRefused: spec.brokers.storage.size: cannot shrink: volumes only grow
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-shrinks-storage }
spec:
  nameServers: { replicas: 1 }
  brokers:
    groups: 1
    replicasPerGroup: 1
    storage: { size: 10Gi }
---
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-shrinks-storage }
spec:
  nameServers: { replicas: 1 }
  brokers:
    groups: 1
    replicasPerGroup: 1
    storage: { size: 5Gi }
