# A single master that acknowledges a send only when the message is on disk: an acknowledged message
# survives a power loss. Topics are created by an administrator.
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: one-sync
spec:
  nameServers:
    replicas: 1
  brokers:
    groups: 1
    replicasPerGroup: 1
    replication: { mode: Async }
    flush: { mode: Sync }
    storage: { size: 20Gi }
