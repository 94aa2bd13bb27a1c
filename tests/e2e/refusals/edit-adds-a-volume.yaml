# api-server: spec.brokers.storage.commitLog: unknown field
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-adds-a-volume }
spec:
  stopped: true
  brokers:
    storage: { size: 10Gi }
---
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-adds-a-volume }
spec:
  stopped: true
  brokers:
    storage: { size: 10Gi, commitLog: { size: 10Gi } }
