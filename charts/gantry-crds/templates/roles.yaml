{{- if .Values.roles.enabled }}
# These permissions are aggregated into the built-in view, edit and admin roles.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: gantry-view
  labels:
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
- apiGroups: [gantry.rs]
  resources: [rocketmqclusters, rocketmqclusters/status, rocketmqclusters/scale]
  verbs: [get, list, watch]
- apiGroups: [gantry.rs]
  resources: [rocketmqtopics, rocketmqconsumergroups, rocketmqusers]
  verbs: [get, list, watch]
# `kubectl gantry plan --live` reads these child resources to compare them with the plan.
- apiGroups: [monitoring.coreos.com]
  resources: [podmonitors, prometheusrules]
  verbs: [get, list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: gantry-edit
  labels:
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
- apiGroups: [gantry.rs]
  resources: [rocketmqclusters, rocketmqtopics, rocketmqconsumergroups, rocketmqusers]
  verbs: [create, update, patch, delete, deletecollection]
- apiGroups: [gantry.rs]
  resources: [rocketmqclusters/scale]
  verbs: [update, patch]
{{- end }}
