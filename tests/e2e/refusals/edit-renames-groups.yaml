# api-server: spec.brokers.groupNameTemplate: cannot change: clients and stored data know groups by it
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-renames-groups }
spec:
  brokers:
    groups: 0
    storage: { size: 10Gi }
---
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-renames-groups }
spec:
  brokers:
    groups: 0
    groupNameTemplate: "mq-{group}"
    storage: { size: 10Gi }
