# api-server: spec.brokers.storage.type: cannot change: stored messages would be left on the old volume
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-changes-storage-type }
spec:
  stopped: true
  brokers:
    storage: { size: 10Gi }
---
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-changes-storage-type }
spec:
  stopped: true
  brokers:
    storage: { type: EmptyDir }
