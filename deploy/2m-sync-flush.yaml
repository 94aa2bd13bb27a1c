# Two masters without slaves, and two name servers. Every acknowledged message is on disk. Consumed messages are
# retained for a week, or until the disk is nearly 80 percent full. A lost disk loses its messages.
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: two-sync
spec:
  nameServers:
    replicas: 2
  brokers:
    groups: 2
    replicasPerGroup: 1
    replication: { mode: Async }
    flush: { mode: Sync }
    storage: { size: 100Gi, fileReservedTime: 168h, diskFullPercent: 80 }
