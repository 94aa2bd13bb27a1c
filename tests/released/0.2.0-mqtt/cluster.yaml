# The cluster whose data directory is archived beside this file: MQTT sessions, wills and retained messages, and a user
# with a permission on a topic filter. Its inner user was made for this test.
# The long lease keeps the will of a killed gateway's client pending.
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
  gateway:
    enabled: true
    replicas: 1
    config:
      mqttLeaseMillis: "600000"
