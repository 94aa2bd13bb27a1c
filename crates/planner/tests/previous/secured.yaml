apiVersion: gantry.rs/v1alpha1
kind: RocketMQCluster
metadata:
  name: secured
spec:
  version: "0.3.0"
  brokers:
    groups: 1
    replicasPerGroup: 2
    replication: { mode: Sync }
    storage: { size: 20Gi }
  listeners:
    - { name: internal, type: PodService, port: 10911, tls: { mode: Required } }
  tls:
    internal: Required
  acl:
    enabled: true
    superUserSecretRef: { name: admin }
