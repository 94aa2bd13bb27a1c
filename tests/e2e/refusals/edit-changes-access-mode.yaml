# api-server: spec.brokers.storage.accessMode: cannot change: volumes keep their access mode
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-changes-access-mode }
spec:
  stopped: true
  brokers:
    storage: { size: 10Gi }
---
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-changes-access-mode }
spec:
  stopped: true
  brokers:
    storage: { size: 10Gi, accessMode: ReadWriteOncePod }
