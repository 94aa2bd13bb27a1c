# The default layout: two groups of three brokers, and three controllers that replace a failed master. An acknowledged message survives
# the loss of any one member, because all in-sync members (at least two) store it and only they can be elected.
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: failover
spec:
  nameServers:
    replicas: 2
  controllers:
    replicas: 3
    storage: { size: 20Gi }
  brokers:
    groups: 2
    replicasPerGroup: 3
    replication: { mode: Controller }
    storage: { size: 100Gi }
