# api-server: spec.brokers.groupNameTemplate: cannot change: clients and stored data know groups by it
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-renames-groups }
spec:
  stopped: true
  brokers:
    storage: { size: 10Gi }
---
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-renames-groups }
spec:
  stopped: true
  brokers:
    groupNameTemplate: "mq-{group}"
    storage: { size: 10Gi }
