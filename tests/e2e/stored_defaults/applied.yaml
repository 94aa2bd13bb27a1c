# A manifest for 0.3.0 that names no mode. With this label and these annotations, Helm accepts the cluster as its own.
apiVersion: gantry.rs/v1alpha1
kind: RocketMQCluster
metadata:
  name: old
  labels: { app.kubernetes.io/managed-by: Helm }
  annotations: { meta.helm.sh/release-name: old, meta.helm.sh/release-namespace: NAMESPACE }
spec:
  version: "0.3.0"
  nameServers: { replicas: 1 }
  brokers:
    groups: 1
    config: { mappedFileSizeCommitLog: 64MiB }
    storage: { size: 1Gi }
