# The tutorial's cluster: one broker group of three replicas, with automatic failover.
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: tutorial
spec:
  nameServers:
    replicas: 1
  controllers:
    replicas: 3
  brokers:
    groups: 1
    replicasPerGroup: 3
    replication:
      mode: Controller
    storage:
      size: 4Gi
