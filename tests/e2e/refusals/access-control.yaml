# api-server: spec.acl.version: unknown field
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: access-control }
spec:
  acl: { enabled: true, version: V1, superUserSecretRef: { name: admin } }
  brokers:
    storage: { size: 10Gi }
