# One group whose master is killed.
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: grpc
spec:
  clusterName: DefaultCluster
  version: "0.3.0"
  nameServers:
    replicas: 1
  controllers:
    replicas: 1
  brokers:
    groups: 1
    replicasPerGroup: 3
    replication: { mode: Controller }
    flush: { mode: Async }
    storage: { size: 10Gi, diskFullPercent: 94 }
    config:
      mappedFileSizeCommitLog: 32MiB
  logging: { format: Text }
