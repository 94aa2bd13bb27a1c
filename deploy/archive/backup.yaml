# Continuous, encrypted backup to S3. Any time of the last 7 days can be restored, and consumers can read 30 days of
# messages. Create the Secrets first, and keep a copy of the key outside Kubernetes: without it nothing can be restored.
#
#   kubectl create secret generic orders-bucket --from-literal=AWS_ACCESS_KEY_ID=... --from-literal=AWS_SECRET_ACCESS_KEY=...
#   openssl rand -hex 32 > keys && kubectl create secret generic orders-archive-key --from-file=keys
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: orders
spec:
  version: "1.0.0"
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
