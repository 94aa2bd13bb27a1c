# api-server: "mode:": unknown field that begins with
# 1.30 api-server: spec.brokers.replication.mode:Sync: unknown field
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: space-missing }
spec:
  brokers:
    replication: { mode:Sync }
    storage: { size: 10Gi }
