# api-server: metadata.name: have at most 36 characters
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: a-name-of-more-than-thirty-six-letters }
spec:
  brokers:
    storage: { size: 10Gi }
