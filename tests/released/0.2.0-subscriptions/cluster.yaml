# The cluster whose data directory is archived beside this file: start times, counts of deleted unread messages, a store
# with a feature, resolutions that copies of a half message can find, and message groups in POP checkpoints.
apiVersion: gantry.rs/v1alpha1
kind: RocketMQCluster
metadata:
  name: released
spec:
  version: "0.2.0"
  clusterName: Released
  nameServers:
    replicas: 1
  brokers:
    groups: 1
    replicasPerGroup: 2
    autoCreateTopics: true
    replication: { mode: Sync }
    flush: { mode: Async }
    config:
      mappedFileSizeCommitLog: 1MiB
      maxMessageSize: 256KiB
    storage: { size: 1Gi, whenFull: RejectSends }
