# The cluster whose data folder lies beside this file, as version 0.1.0 left it: a topic was deleted and created again, and index files name it as left out.
apiVersion: gantry.rs/v1alpha1
kind: RocketMQCluster
metadata:
  name: released
spec:
  version: "0.1.0"
  clusterName: Released
  nameServers:
    replicas: 1
  brokers:
    groups: 1
    replicasPerGroup: 2
    autoCreateTopics: true
    replication: { mode: Sync, requiredAcks: 2 }
    flush: { mode: Async }
    config:
      mappedFileSizeCommitLog: 1MiB
      maxMessageSize: 256KiB
    storage: { size: 1Gi }
