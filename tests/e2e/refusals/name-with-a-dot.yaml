# api-server: metadata.name: continue with lower-case letters, digits and dashes
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: a.b }
spec:
  brokers:
    storage: { size: 10Gi }
