apiVersion: gantry.rs/v1alpha1
kind: RocketMQCluster
metadata:
  name: orders
spec:
  version: "0.3.0"
  deletion: { protection: true }
  nameServers:
    replicas: 3
    resources: { requests: { cpu: 500m, memory: 128Mi }, limits: { memory: 512Mi } }
    scheduling: { antiAffinity: Required, zoneSpread: Required, minZones: 3 }
  controllers:
    replicas: 3
    storage: { size: 20Gi, storageClassName: fast-ssd }
    resources: { requests: { cpu: 500m, memory: 128Mi }, limits: { memory: 512Mi } }
    scheduling: { antiAffinity: Required, zoneSpread: Required, minZones: 3 }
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
      antiAffinity: Required
      zoneSpread: Required
      minZones: 3
      nodeSelector: { kubernetes.io/os: linux }
      tolerations: [{ key: dedicated, operator: Equal, value: messaging, effect: NoSchedule }]
    rollout:
      window: [{ schedule: "0 2 * * 6", duration: 4h }]
  listeners:
    - { name: internal, type: NodeLocal, port: 10911, tls: { mode: Required } }
  relay:
    priorityClassName: system-node-critical
    resources: { requests: { cpu: 100m, memory: 32Mi }, limits: { memory: 256Mi } }
  tls: { internal: Required }
  acl:
    enabled: true
    superUserSecretRef: { name: orders-admin }
  monitoring:
    podMonitor: { enabled: true }
    prometheusRule: { enabled: true }
    dashboards: { enabled: true }
