# The RBAC objects and the service account are managed outside the chart.
rbac: { create: false }
serviceAccount: { create: false, name: made-elsewhere }
gantry-crds: { roles: { enabled: false } }
