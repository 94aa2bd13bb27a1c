# Two broker groups that fail over.
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: ledger
spec:
  version: "0.3.0"
  nameServers:
    replicas: 1
  controllers:
    replicas: 1
    failover: { heartbeatInterval: 200ms, leaseDuration: 1s, electionTimeout: 1600ms }
  brokers:
    groups: 2
    replicasPerGroup: 3
    replication: { mode: Controller }
    flush: { mode: Async }
    storage: { size: 10Gi, diskFullPercent: 94 }
    config:
      # Small segments, so that faults also hit a segment rollover.
      mappedFileSizeCommitLog: 1MiB
      maxMessageSize: 64KiB
  logging: { format: Text }
