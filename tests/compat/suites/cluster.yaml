# What ./run starts: the settings of ../reference/cluster, as far as the suites depend on them.
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: suites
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
      maxMessageSize: 5MiB
      transactionCheckInterval: "30000"
  logging: { format: Text }
