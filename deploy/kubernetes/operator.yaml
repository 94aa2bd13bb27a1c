# The operator, for all namespaces: kubectl apply -f operator.yaml, after crds.yaml
---
apiVersion: v1
kind: Namespace
metadata:
  name: gantry-system
  labels:
    pod-security.kubernetes.io/enforce: restricted
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: gantry-operator
  namespace: gantry-system
  labels:
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: gantry-operator
    app.kubernetes.io/instance: gantry-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "1.0.0"
  annotations:
    meta.helm.sh/release-name: gantry-operator
    meta.helm.sh/release-namespace: gantry-system
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: gantry-operator
      app.kubernetes.io/instance: gantry-operator
  policyTypes: [Ingress]
  ingress:
  - ports:
    - port: metrics
    - port: health
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: gantry-operator
  namespace: gantry-system
  labels:
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: gantry-operator
    app.kubernetes.io/instance: gantry-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "1.0.0"
  annotations:
    meta.helm.sh/release-name: gantry-operator
    meta.helm.sh/release-namespace: gantry-system
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: gantry-system-gantry-operator
  labels:
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: gantry-operator
    app.kubernetes.io/instance: gantry-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "1.0.0"
  annotations:
    meta.helm.sh/release-name: gantry-operator
    meta.helm.sh/release-namespace: gantry-system
rules:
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
- apiGroups: [apps]
  resources: [statefulsets, deployments, daemonsets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [autoscaling]
  resources: [horizontalpodautoscalers]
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
- apiGroups: [cert-manager.io]
  resources: [certificates]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [monitoring.coreos.com]
  resources: [podmonitors, prometheusrules]
  verbs: [get, list, watch, create, patch, delete]
---
# Read-only access to cluster-scoped resources.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: gantry-system-gantry-operator-observer
  labels:
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: gantry-operator
    app.kubernetes.io/instance: gantry-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "1.0.0"
  annotations:
    meta.helm.sh/release-name: gantry-operator
    meta.helm.sh/release-namespace: gantry-system
rules:
- apiGroups: [""]
  resources: [nodes]
  verbs: [list, watch]
- apiGroups: [storage.k8s.io]
  resources: [storageclasses]
  verbs: [list, watch]
- apiGroups: [""]
  resources: [persistentvolumes]
  verbs: [get]
# Used to check whether another operator that manages a cluster is still running.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: gantry-system-gantry-operator
  labels:
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: gantry-operator
    app.kubernetes.io/instance: gantry-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "1.0.0"
  annotations:
    meta.helm.sh/release-name: gantry-operator
    meta.helm.sh/release-namespace: gantry-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: gantry-system-gantry-operator
subjects:
- kind: ServiceAccount
  name: gantry-operator
  namespace: gantry-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: gantry-system-gantry-operator-observer
  labels:
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: gantry-operator
    app.kubernetes.io/instance: gantry-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "1.0.0"
  annotations:
    meta.helm.sh/release-name: gantry-operator
    meta.helm.sh/release-namespace: gantry-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: gantry-system-gantry-operator-observer
subjects:
- kind: ServiceAccount
  name: gantry-operator
  namespace: gantry-system
---
# Leader election uses one Lease in the operator's namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: gantry-operator-leader
  namespace: gantry-system
  labels:
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: gantry-operator
    app.kubernetes.io/instance: gantry-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "1.0.0"
  annotations:
    meta.helm.sh/release-name: gantry-operator
    meta.helm.sh/release-namespace: gantry-system
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [gantry-operator]
  verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: gantry-operator-leader
  namespace: gantry-system
  labels:
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: gantry-operator
    app.kubernetes.io/instance: gantry-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "1.0.0"
  annotations:
    meta.helm.sh/release-name: gantry-operator
    meta.helm.sh/release-namespace: gantry-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: gantry-operator-leader
subjects:
- kind: ServiceAccount
  name: gantry-operator
  namespace: gantry-system
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: gantry-operator
  namespace: gantry-system
  labels:
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: gantry-operator
    app.kubernetes.io/instance: gantry-operator
    app.kubernetes.io/component: operator
    app.kubernetes.io/version: "1.0.0"
  annotations:
    meta.helm.sh/release-name: gantry-operator
    meta.helm.sh/release-namespace: gantry-system
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: gantry-operator
      app.kubernetes.io/instance: gantry-operator
  template:
    metadata:
      labels:
        app.kubernetes.io/name: gantry-operator
        app.kubernetes.io/instance: gantry-operator
        app.kubernetes.io/component: operator
        app.kubernetes.io/version: "1.0.0"
        app.kubernetes.io/managed-by: Helm
    spec:
      serviceAccountName: gantry-operator
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: operator
        image: "gantry-operator:1.0.0"
        imagePullPolicy: IfNotPresent
        args:
        - run
        - --observe-nodes=true
        - --observe-storage=true
        - --max-rolling-clusters=1
        - --lease-name=gantry-operator
        - --lease-duration=15s
        - --renew-deadline=10s
        - --retry-period=2s
        - --log-level=info
        - --log-format=Json
        - --metrics-address=0.0.0.0:8080
        - --health-address=0.0.0.0:8081
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        ports:
        - name: metrics
          containerPort: 8080
        - name: health
          containerPort: 8081
        livenessProbe:
          httpGet:
            path: /livez
            port: health
          periodSeconds: 10
          failureThreshold: 3
        readinessProbe:
          httpGet:
            path: /readyz
            port: health
          periodSeconds: 2
          failureThreshold: 2
        resources:
          limits:
            memory: 256Mi
          requests:
            cpu: 50m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
      topologySpreadConstraints:
        - labelSelector:
            matchLabels:
              app.kubernetes.io/instance: gantry-operator
              app.kubernetes.io/name: gantry-operator
          maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
