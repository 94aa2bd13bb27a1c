# One namespace, and no cluster-scoped objects.
watch: { mode: Own }
rbac: { nodes: false, storage: false, monitoring: false, certificates: false }
crds: { enabled: false }
replicas: 1
