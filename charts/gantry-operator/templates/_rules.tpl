{{- /* What the operator may do where clusters are: a ClusterRole, or a Role per namespace. */}}
{{- define "gantry-operator.rules" -}}
- apiGroups: [gantry.rs]
  resources: [rocketmqclusters]
  verbs: [get, list, watch, patch]
- apiGroups: [gantry.rs]
  resources: [rocketmqclusters/status, rocketmqclusters/finalizers]
  verbs: [update]
- apiGroups: [gantry.rs]
  resources: [rocketmqtopics, rocketmqconsumergroups, rocketmqusers]
  verbs: [list, watch, patch]
- apiGroups: [gantry.rs]
  resources: [rocketmqtopics/status, rocketmqconsumergroups/status, rocketmqusers/status]
  verbs: [update]
{{- if .Values.rbac.namespaces }}
{{- /* For spec.allowedNamespaces. In a Role it means that namespace alone. */}}
- apiGroups: [""]
  resources: [namespaces]
  verbs: [get]
{{- end }}
- apiGroups: [apps]
  resources: [statefulsets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [services, configmaps, secrets, serviceaccounts]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [persistentvolumeclaims, pods]
  verbs: [list, watch, patch, delete]
- apiGroups: [""]
  resources: [pods/eviction]
  verbs: [create]
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create]
{{- if .Values.rbac.certificates }}
- apiGroups: [cert-manager.io]
  resources: [certificates]
  verbs: [get, list, watch, create, patch, delete]
{{- end }}
{{- if .Values.rbac.monitoring }}
- apiGroups: [monitoring.coreos.com]
  resources: [podmonitors, prometheusrules]
  verbs: [get, list, watch, create, patch, delete]
{{- end }}
{{- end }}
