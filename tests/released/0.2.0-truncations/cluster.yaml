# The cluster whose data directory is archived beside this file: a log that has lost its end, MQTT sessions from before
# and after that, and counts of skipped messages, some from a removed broker group.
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
    groups: 2
    replicasPerGroup: 1
    autoCreateTopics: true
    flush: { mode: Async }
    config:
      mappedFileSizeCommitLog: 1MiB
      maxMessageSize: 256KiB
    storage: { size: 1Gi }
  gateway:
    enabled: true
    replicas: 1
