# The CRDs themselves are not configurable. See values.schema.json for the allowed values.

deletionProtection:
  # Lets the API server reject `kubectl delete` of a cluster with spec.deletion.protection. Without it the cluster is
  # irreversibly marked for deletion, and is deleted as soon as its protection is disabled.
  enabled: true

keyValidation:
  # Lets the API server reject `kubectl apply` of a file with a key like `mode:Sync`, which kubectl drops. Without it the
  # object is stored, and the operator rejects it.
  enabled: true

roles:
  # Adds permissions for Gantry's resources to the built-in view, edit and admin roles.
  enabled: true
