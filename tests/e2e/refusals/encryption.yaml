# operator InvalidSpec: spec.tls.issuer.secretName: required with type Secret
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: encryption }
spec:
  tls: { issuer: { type: Secret } }
  brokers:
    storage: { size: 10Gi }
