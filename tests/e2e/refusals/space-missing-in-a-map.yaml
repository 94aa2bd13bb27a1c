# api-server: "maxMessageSize:": unknown field that begins with
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: space-missing-in-a-map }
spec:
  brokers:
    config: { maxMessageSize:8MiB }
    storage: { size: 10Gi }
