# api-server: "mode：": unknown field that begins with
# 1.30 api-server: spec.brokers.flush.mode：Sync: unknown field
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: colon-full-width }
spec:
  brokers:
    flush: { mode：Sync }
    storage: { size: 10Gi }
