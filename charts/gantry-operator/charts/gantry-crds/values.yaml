# The kinds are the same everywhere. What a value means is said here; what it may be, in values.schema.json.

deletionProtection:
  # Lets the API server refuse `kubectl delete` of a cluster with spec.deletion.protection. Without it such a cluster is marked
  # as being deleted, which cannot be taken back, and goes as soon as the protection is off.
  enabled: true

keyValidation:
  # Lets the API server reject `kubectl apply` of a file with a key like `mode:Sync`, which kubectl drops. Without it the
  # object is stored, and the operator rejects it.
  enabled: true

roles:
  # Lets the roles view, edit and admin of Kubernetes reach to clusters of Gantry.
  enabled: true
