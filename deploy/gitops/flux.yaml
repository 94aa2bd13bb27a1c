# A Kustomization with health checks, for Flux 2.5 or newer; see docs/deploy/gitops.md. Set the name, sourceRef and path.
#
# Flux evaluates the expressions only when status.observedGeneration equals metadata.generation, so the conditions
# exist. It evaluates `failed` before `current`. If neither is true, the object is in progress.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: orders
  namespace: flux-system
spec:
  sourceRef: { kind: GitRepository, name: flux-system }
  path: ./orders
  interval: 10m
  retryInterval: 1m
  prune: true
  wait: true
  timeout: 30m                            # longer than a rolling restart of your cluster
  healthCheckExprs:
  - apiVersion: gantry.rs/v1
    kind: RocketMQCluster
    failed: >-
      status.conditions.exists(c,
      (c.type == 'SpecAccepted' && c.status == 'False') ||
      (c.type == 'Stuck' && c.status == 'True') ||
      (c.type == 'Ready' && c.reason in ['Degraded', 'Unavailable']))
    current: >-
      status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
  - apiVersion: gantry.rs/v1
    kind: RocketMQTopic
    failed: &failed >-
      status.conditions.exists(c, c.type == 'Ready' && c.reason in ['Blocked', 'Conflict', 'Drift', 'Invalid', 'NotAllowed'])
    current: &current >-
      status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
  - apiVersion: gantry.rs/v1
    kind: RocketMQConsumerGroup
    failed: *failed
    current: *current
  - apiVersion: gantry.rs/v1
    kind: RocketMQUser
    failed: *failed
    current: *current
