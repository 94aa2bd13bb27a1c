apiVersion: gantry.rs/v1alpha1
kind: RocketMQCluster
metadata:
  name: orders
spec:
  version: "0.3.0"
  controllers:
    storage: { size: 20Gi }
  brokers:
    groups: 1
    replicasPerGroup: 3
    replication: { mode: Controller }
    storage: { size: 100Gi, fileReservedTime: 72h }
  archive:
    url: s3://backups/orders
    region: eu-central-1
    credentials: { secretRef: { name: orders-bucket } }
    encryption: { secretRef: { name: orders-archive-key } }
    window: 7d
    retention: 30d
  monitoring:
    podMonitor: { enabled: true }
    prometheusRule: { enabled: true }
