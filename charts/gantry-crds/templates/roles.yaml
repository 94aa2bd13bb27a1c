{{- if .Values.roles.enabled }}
# What people may do who have the roles view, edit or admin of Kubernetes in a namespace, or everywhere.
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
# `kubectl gantry plan --live` compares what a cluster made.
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
