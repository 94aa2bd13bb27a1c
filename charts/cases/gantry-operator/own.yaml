# One namespace, and nothing that belongs to none.
watch: { mode: Own }
rbac: { nodes: false, storage: false, monitoring: false, certificates: false }
crds: { enabled: false }
replicas: 1
