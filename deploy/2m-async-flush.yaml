# Two masters without slaves, and two name servers. Each topic has queues on both brokers, so sends continue
# while one is down. This is fast, but the last half second of messages may be lost if a host fails.
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: two-async
spec:
  nameServers:
    replicas: 2
  brokers:
    groups: 2
    replicasPerGroup: 1
    replication: { mode: Async }
    flush: { mode: Async, interval: 500ms }
    storage: { size: 100Gi }
