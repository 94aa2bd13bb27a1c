# Lets a console show conditions and events and request restarts. Apply it in the cluster's namespace and set
# spec.console.serviceAccountName to gantry-console.
apiVersion: v1
kind: ServiceAccount
metadata: { name: gantry-console }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: gantry-console }
rules:
- { apiGroups: [gantry.rs], resources: [rocketmqclusters], verbs: [get, list] }
- { apiGroups: [""], resources: [pods, persistentvolumeclaims, events], verbs: [list] }
- { apiGroups: [apps], resources: [statefulsets], verbs: [list] }
# Restarts and approvals are annotations. This permission covers the whole manifest. Restrict it to one cluster with
# resourceNames, or remove it for a read-only console.
- { apiGroups: [gantry.rs], resources: [rocketmqclusters], verbs: [patch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: gantry-console }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: gantry-console }
subjects:
- { kind: ServiceAccount, name: gantry-console }
