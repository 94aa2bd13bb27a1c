# Three groups of three brokers with automatic failover, on a dedicated storage class. An acknowledged message is on at least
# two disks, and no two members of a group share a zone. Non-urgent restarts wait for the window on Saturday at 02:00.
# It needs nodes in three zones. With fewer, remove zoneSpread and minZones, or pods stay Pending.
# The smallest CPU requests and volumes are those that managed Kubernetes accepts (docs/deploy/providers.md).
#
# Clients reach the brokers through a relay on their own node, so a lost node pauses them only for the election.
#
# Clients need TLS, with ca.crt of the ConfigMap orders-client, and a user (docs/deploy/access-control.md). Create the super user first:
#
#   mkdir admin && echo admin > admin/username && openssl rand -hex 16 > admin/password
#   kubectl create secret generic orders-admin --from-file=admin && kubectl apply -f production.yaml
#   gantry up production.yaml --secret orders-admin=admin      # the same on this machine
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: orders
spec:
  version: "1.0.0"
  deletion: { protection: true }
  scheduling: { antiAffinity: Required, zoneSpread: Required, minZones: 3 }
  nameServers:
    resources: { requests: { cpu: 500m, memory: 128Mi }, limits: { memory: 512Mi } }
  controllers:
    storage: { size: 20Gi, storageClassName: fast-ssd }
    resources: { requests: { cpu: 500m, memory: 128Mi }, limits: { memory: 512Mi } }
  brokers:
    groups: 3
    replicasPerGroup: 3
    replication: { mode: Controller, minInSyncReplicas: 2 }
    flush: { mode: Sync }
    storage:
      size: 500Gi
      storageClassName: fast-ssd
      onLostVolume: Replace
      fileReservedTime: 7d
      whenFull: RejectSends
    resources: { requests: { cpu: "2", memory: 8Gi }, limits: { memory: 8Gi } }
    scheduling:
      nodeSelector: { kubernetes.io/os: linux }
      tolerations: [{ key: dedicated, operator: Equal, value: messaging, effect: NoSchedule }]
    rollout:
      window: [{ schedule: "0 2 * * 6", duration: 4h }]
  listeners:
    - { name: internal, type: NodeLocal, tls: { mode: Required } }
  relay:
    # GKE admits this class only in a namespace with a ResourceQuota for it (docs/deploy/providers.md).
    priorityClassName: system-node-critical
  tls: { internal: Required }
  acl:
    enabled: true
    superUserSecretRef: { name: orders-admin }
    # For a cluster that teams share (docs/deploy/quotas.md):
    # quotas: { sendBytesPerSecond: 10Mi, receiveBytesPerSecond: 30Mi, connections: 1000 }
  monitoring:
    podMonitor: { enabled: true }
    prometheusRule: { enabled: true }
    dashboards: { enabled: true }
