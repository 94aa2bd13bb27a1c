# api-server: "mode：": unknown field that begins with
apiVersion: gantry.rs/v1alpha1
kind: RocketMQCluster
metadata: { name: colon-full-width }
spec:
  version: "0.1.0"
  brokers:
    flush: { mode：Sync }
    storage: { size: 10Gi }
