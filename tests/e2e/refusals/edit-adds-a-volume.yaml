# api-server: spec.brokers.storage.commitLog: unknown field
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-adds-a-volume }
spec:
  brokers:
    groups: 0
    storage: { size: 10Gi }
---
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-adds-a-volume }
spec:
  brokers:
    groups: 0
    storage: { size: 10Gi, commitLog: { size: 10Gi } }
