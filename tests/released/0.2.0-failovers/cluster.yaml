# The cluster whose data directory is archived beside this file: the controllers have a snapshot with earlier failovers.
apiVersion: gantry.rs/v1alpha1
kind: RocketMQCluster
metadata:
  name: released
spec:
  version: "0.2.0"
  clusterName: Released
  nameServers:
    replicas: 1
  controllers:
    replicas: 3
  brokers:
    groups: 1
    replicasPerGroup: 2
    autoCreateTopics: true
    replication: { mode: Controller }
    flush: { mode: Async }
    config:
      mappedFileSizeCommitLog: 1MiB
      maxMessageSize: 256KiB
    storage: { size: 1Gi }
