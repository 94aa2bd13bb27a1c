# The operator. What a value means is said here; what it may be, in values.schema.json.

image:
  # Put before gantry-operator, gantry-broker, gantry-namesrv: a registry and a path with a slash at the end, such as
  # "registry.example.com/mq/". Also the default for the clusters' images.
  prefix: ""
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of secrets, for the operator and as the default for clusters: [{name: registry}]
  pullSecrets: []

# One works, the others wait to take over.
replicas: 2

watch:
  # All namespaces; Own, the release's alone; List, those below. Rights are given accordingly.
  mode: All
  namespaces: []

crds:
  # Also installs the chart gantry-crds. Off when someone else does.
  enabled: true
# The values of that chart: what the API server refuses, and the roles of people.
gantry-crds: {}

rbac:
  create: true
  # Reads nodes: for NodePort addresses and zones.
  nodes: true
  # Reads storage classes: to say beforehand whether a volume can grow.
  storage: true
  # Reads the labels of namespaces: for a spec.allowedNamespaces that selects by more than their names.
  namespaces: false
  # Makes PodMonitors and PrometheusRules for clusters that ask for them.
  monitoring: true
  # Makes cert-manager's Certificates for clusters that have it as their issuer.
  certificates: true

serviceAccount:
  create: true
  # Default: the release's name.
  name: ""
  annotations: {}

logging:
  level: info
  format: Json

# For the Prometheus operator. Alerts are about what the operator says of itself and of all its clusters.
metrics:
  podMonitor:
    enabled: false
    labels: {}
  prometheusRule:
    enabled: false
    labels: {}

rollout:
  # How many clusters may be restarting pods at a time, after an upgrade of the operator for instance.
  maxClusters: 1

leaderElection:
  # How long a lease holds after its last renewal, how long the holder tries to renew it before it gives up,
  # and how often everyone tries.
  leaseDuration: 15s
  renewDeadline: 10s
  retryPeriod: 2s

networkPolicy:
  # Lets in nobody but who asks for metrics and health.
  enabled: true

# Who sets the user and group of the operator's pods: Fixed, 65532; Platform, nobody here, as OpenShift wants it. Clusters
# say it with spec.userIds.
userIds: Fixed

resources:
  requests: { cpu: 50m, memory: 64Mi }
  limits: { memory: 256Mi }
terminationGracePeriodSeconds: 30
podLabels: {}
podAnnotations: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
# Default: not on one node with each other, if possible.
affinity: {}
topologySpreadConstraints: []

# Default: the release's name; what all objects are called.
fullnameOverride: ""
