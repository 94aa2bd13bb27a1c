apiVersion: gantry.rs/v1alpha1
kind: RocketMQCluster
metadata:
  name: failover
spec:
  version: "0.3.0"
  nameServers:
    replicas: 2
  controllers:
    replicas: 3
    storage: { size: 20Gi }
  brokers:
    groups: 2
    replicasPerGroup: 3
    replication: { mode: Controller }
    flush: { mode: Async }
    storage: { size: 100Gi }
