# operator InvalidSpec: spec.brokers.storage.storageClassName: cannot change: volumes keep their class
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-changes-storage-class }
spec:
  nameServers: { replicas: 1 }
  brokers:
    groups: 1
    replicasPerGroup: 1
    storage: { size: 10Gi, storageClassName: local }
---
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-changes-storage-class }
spec:
  nameServers: { replicas: 1 }
  brokers:
    groups: 1
    replicasPerGroup: 1
    storage: { size: 10Gi, storageClassName: b }
