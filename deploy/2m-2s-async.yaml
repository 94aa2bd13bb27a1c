# Two masters with a slave each, asynchronous replication and two name servers. Consumers continue on the slave while
# a master is down. This is fast, but messages that are not yet replicated may be lost if the master's host fails.
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: two-slaves-async
spec:
  nameServers:
    replicas: 2
  brokers:
    groups: 2
    replicasPerGroup: 2
    replication: { mode: Async }
    flush: { mode: Async }
    storage: { size: 100Gi }
