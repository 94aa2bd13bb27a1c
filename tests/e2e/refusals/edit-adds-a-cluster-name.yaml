# api-server: spec.clusterName: cannot change: clients and stored data know the cluster by it
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-adds-a-cluster-name }
spec:
  brokers:
    groups: 0
    storage: { size: 10Gi }
---
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-adds-a-cluster-name }
spec:
  clusterName: b
  brokers:
    groups: 0
    storage: { size: 10Gi }
