# What the checks and the measurements run against.
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: grpc
spec:
  clusterName: DefaultCluster
  version: "0.3.0"
  nameServers:
    replicas: 1
  brokers:
    groups: 1
    replicasPerGroup: 1
    replication: { mode: Async }
    flush: { mode: Async }
    storage: { size: 10Gi, diskFullPercent: 94 }
    config:
      mappedFileSizeCommitLog: 128MiB
      transactionCheckInterval: "10000"
  logging: { format: Text }
