# api-server: "mode:": unknown field that begins with
apiVersion: gantry.rs/v1alpha1
kind: RocketMQCluster
metadata: { name: space-missing }
spec:
  version: "0.1.0"
  brokers:
    replication: { mode:Sync }
    storage: { size: 10Gi }
