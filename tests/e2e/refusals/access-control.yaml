# operator InvalidSpec: spec.acl.version: convert the file with gantry access import
apiVersion: gantry.rs/v1alpha1
kind: RocketMQCluster
metadata: { name: access-control }
spec:
  version: "0.1.0"
  acl: { enabled: true, version: V1, superUserSecretRef: { name: admin } }
  brokers:
    storage: { size: 10Gi }
