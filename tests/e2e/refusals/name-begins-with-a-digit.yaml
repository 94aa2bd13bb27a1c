# api-server: metadata.name: must start with a lower-case letter
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: 1st }
spec:
  brokers:
    storage: { size: 10Gi }
