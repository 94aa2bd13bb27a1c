# Three masters and two proxies, for the checks through load balancers. balancers.rs appends the proxies' settings.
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
    groups: 3
    replicasPerGroup: 1
    replication: { mode: Async }
    flush: { mode: Async }
    storage: { size: 10Gi, diskFullPercent: 94 }
    config:
      mappedFileSizeCommitLog: 32MiB
      transactionCheckInterval: "10000"
  logging: { format: Text }
  proxy:
    enabled: true
    replicas: 2
