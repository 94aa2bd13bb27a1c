# Every value differs from its default.
image:
  prefix: registry.example.com/mq/
  tag: "1.0.0-rc.1"
  pullPolicy: Always
  pullSecrets: [{ name: registry }]
replicas: 3
serviceAccount: { create: true, name: messaging-operator, annotations: { example.com/role: mq } }
logging: { level: debug, format: Text }
metrics:
  podMonitor: { enabled: true, labels: { release: prometheus } }
  prometheusRule: { enabled: true, labels: { release: prometheus } }
rollout: { maxClusters: 4 }
leaderElection: { leaseDuration: 30s, renewDeadline: 20s, retryPeriod: 4s }
networkPolicy: { enabled: false }
resources: { requests: { cpu: 100m } }
terminationGracePeriodSeconds: 10
podLabels: { team: platform }
podAnnotations: { example.com/scrape: "true" }
priorityClassName: system-cluster-critical
nodeSelector: { kubernetes.io/os: linux }
tolerations: [{ key: control, operator: Exists }]
affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [] } }
topologySpreadConstraints:
  - { maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway, labelSelector: { matchLabels: { app.kubernetes.io/name: gantry-operator } } }
fullnameOverride: mq-operator
