# The cluster whose data directory is archived beside this file: fixed queue lists, of which one has moved and one waits
# for consumers. Its inner user was made for this test.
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
    flush: { mode: Async }
    scaleOut: { readOnlyTime: 0s }
    config:
      mappedFileSizeCommitLog: 1MiB
      maxMessageSize: 256KiB
    storage: { size: 1Gi }
