# The cluster whose data directory is archived beside this file: the record of `gantry migrate copy`. Its inner user was
# made for this test.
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
    replicasPerGroup: 1
    autoCreateTopics: true
    flush: { mode: Async }
    config:
      mappedFileSizeCommitLog: 1MiB
      maxMessageSize: 256KiB
    storage: { size: 1Gi }
