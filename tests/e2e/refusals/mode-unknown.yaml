# api-server: spec.brokers.replication.mode: supported values: "Async", "Sync", "Controller"
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: mode-unknown }
spec:
  brokers:
    replication: { mode: Raft }
    storage: { size: 10Gi }
