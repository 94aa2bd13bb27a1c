# operator InvalidSpec: spec.tls.issuer.secretName: required with type Secret
apiVersion: gantry.rs/v1alpha1
kind: RocketMQCluster
metadata: { name: encryption }
spec:
  version: "0.1.0"
  tls: { issuer: { type: Secret } }
  brokers:
    storage: { size: 10Gi }
