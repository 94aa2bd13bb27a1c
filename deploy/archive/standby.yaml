# The standby of a cluster with two sites. The primary has the same manifest with `site: frankfurt`. To switch over, set
# `primary: dublin` on both sites. The bucket must not depend on either site.
#
# The brokers access the bucket with the cloud identity of the ServiceAccount orders-archive, which you create.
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
  serviceAccountName: orders-archive
  archive:
    url: s3://backups/orders
    region: eu-north-1
    credentials: { workloadIdentity: true }
    encryption: { secretRef: { name: orders-archive-key } }
    site: dublin
    primary: frankfurt
  proxy: { enabled: true }
  monitoring:
    podMonitor: { enabled: true }
    prometheusRule: { enabled: true }
