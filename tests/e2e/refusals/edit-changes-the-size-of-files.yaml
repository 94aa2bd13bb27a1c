# api-server: spec.brokers.config.mappedFileSizeCommitLog: cannot change: the files of stored messages have that size
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-changes-the-size-of-files }
spec:
  stopped: true
  brokers:
    config: { mappedFileSizeCommitLog: 256MiB }
    storage: { size: 10Gi }
---
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-changes-the-size-of-files }
spec:
  stopped: true
  brokers:
    config: { mappedFileSizeCommitLog: 512MiB }
    storage: { size: 10Gi }
