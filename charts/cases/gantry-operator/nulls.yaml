# The values that may be null.
image: { prefix: null, tag: null, pullSecrets: null }
watch: { namespaces: null }
serviceAccount: { name: null, annotations: null }
metrics: { podMonitor: { enabled: true, labels: null }, prometheusRule: { enabled: true, labels: null } }
resources: null
podLabels: null
podAnnotations: null
priorityClassName: null
nodeSelector: null
tolerations: null
affinity: null
topologySpreadConstraints: null
fullnameOverride: null
