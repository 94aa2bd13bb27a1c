# api-server: spec.clusterName: cannot change: clients and stored data know the cluster by it
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-adds-a-cluster-name }
spec:
  stopped: true
  brokers:
    storage: { size: 10Gi }
---
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-adds-a-cluster-name }
spec:
  stopped: true
  clusterName: b
  brokers:
    storage: { size: 10Gi }
