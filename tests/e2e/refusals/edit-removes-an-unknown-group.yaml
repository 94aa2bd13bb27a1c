# operator UnknownGroupIndex: spec.brokers.remove: there is no broker group 7; remove it from the list
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-removes-an-unknown-group }
spec:
  nameServers: { replicas: 1 }
  brokers:
    groups: 1
    replicasPerGroup: 1
    storage: { size: 10Gi }
---
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-removes-an-unknown-group }
spec:
  nameServers: { replicas: 1 }
  brokers:
    groups: 1
    replicasPerGroup: 1
    remove: [7]
    storage: { size: 10Gi }
