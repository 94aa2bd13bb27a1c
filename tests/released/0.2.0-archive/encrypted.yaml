# The cluster that wrote encrypted.tgz.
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
  archive:
    url: file://./data/archive
    interval: 1s
    site: east
    primary: east
    encryption: { secretRef: { name: archive-key } }
---
apiVersion: v1
kind: Secret
metadata:
  name: archive-key
stringData:
  keys: the-key-of-a-released-archive-0123456789
