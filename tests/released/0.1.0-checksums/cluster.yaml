# The cluster whose data directory lies beside this file, with block checksums. In killed.tgz one bit of the flag of the last message is flipped on member 0.
apiVersion: gantry.rs/v1alpha1
kind: RocketMQCluster
metadata:
  name: released
spec:
  version: "0.1.0"
  clusterName: Released
  nameServers:
    replicas: 1
  controllers:
    replicas: 3
  brokers:
    groups: 1
    replicasPerGroup: 3
    autoCreateTopics: true
    replication: { mode: Controller }
    flush: { mode: Sync }
    config:
      mappedFileSizeCommitLog: 1MiB
      maxMessageSize: 256KiB
    storage: { size: 1Gi }
