# api-server: spec.brokers.replication.allAckInSyncStateSet: unknown field
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-to-fewer-acks-than-all }
spec:
  stopped: true
  nameServers: { replicas: 1 }
  brokers:
    storage: { size: 10Gi }
---
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-to-fewer-acks-than-all }
spec:
  stopped: true
  nameServers: { replicas: 1 }
  brokers:
    replication: { mode: Controller, allAckInSyncStateSet: false }
    storage: { size: 10Gi }
