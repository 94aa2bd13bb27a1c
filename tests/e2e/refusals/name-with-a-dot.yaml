# api-server: metadata.name: continue with lower-case letters, digits and dashes
apiVersion: gantry.rs/v1alpha1
kind: RocketMQCluster
metadata: { name: a.b }
spec:
  version: "0.1.0"
  brokers:
    storage: { size: 10Gi }
