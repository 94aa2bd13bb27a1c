# Two masters with a slave each, synchronous double write and two name servers. An acknowledged message is stored by
# two members and survives the loss of either. If the slave does not store a message in time, the send fails,
# although the message remains on the master.
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: two-slaves-sync
spec:
  nameServers:
    replicas: 2
  brokers:
    groups: 2
    replicasPerGroup: 2
    replication: { mode: Sync, requiredAcks: 2 }
    flush: { mode: Async }
    storage: { size: 100Gi }
