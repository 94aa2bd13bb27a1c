name: orders
spec:
  version: "1.0.0"
  nameServers: { replicas: 2 }
  brokers:
    groups: 3
    replicasPerGroup: 2
    autoCreateTopics: false
    replication: { mode: Sync, requiredAcks: 2 }
    flush: { mode: Sync }
    storage: { size: 100Gi, storageClassName: fast }
    config: { maxMessageSize: "4194304" }
