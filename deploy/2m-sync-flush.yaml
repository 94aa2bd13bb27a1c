# Two masters without slaves, and two name servers. Every acknowledged message is on disk. Messages are retained
# for a week or until the disk is 80 percent full.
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
