apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  annotations:
    gantry.rs/intent-hash: 69898fd35b5f923c
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
  name: orders
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/intent-hash: 77b6238f1bf0346d
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
  name: orders-internal
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 72c041e9d0e693f1
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: namesrv
  name: orders-namesrv-hl
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  clusterIP: None
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: orders
    gantry.rs/component: namesrv
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 0a19f40c38604f82
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: namesrv
  name: orders-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: orders
    gantry.rs/component: namesrv
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 2c9ac48a5e11acbb
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: namesrv
  name: orders-namesrv-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: orders
    statefulset.kubernetes.io/pod-name: orders-namesrv-0
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 30b1f9ffd69237af
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: namesrv
  name: orders-namesrv-1
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: orders
    statefulset.kubernetes.io/pod-name: orders-namesrv-1
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 926f74a2b8e4797b
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: namesrv
  name: orders-namesrv-2
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: orders
    statefulset.kubernetes.io/pod-name: orders-namesrv-2
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 4a405e15e180c6da
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
  name: orders-broker-hl
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  clusterIP: None
  ports:
  - name: ha
    port: 10912
    protocol: TCP
    targetPort: 10912
  - name: admin
    port: 5558
    protocol: TCP
    targetPort: 5558
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: orders
    gantry.rs/component: broker
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 3913b31a5616d7e0
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: orders-broker-0-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: remoting
    port: 10911
    protocol: TCP
    targetPort: 10911
  - name: fast
    port: 10909
    protocol: TCP
    targetPort: 10909
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: orders
    statefulset.kubernetes.io/pod-name: orders-broker-0-0
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 06060732bba93f90
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: orders-broker-0-1
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: remoting
    port: 10911
    protocol: TCP
    targetPort: 10911
  - name: fast
    port: 10909
    protocol: TCP
    targetPort: 10909
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: orders
    statefulset.kubernetes.io/pod-name: orders-broker-0-1
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 0e0fa4c87d586234
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: orders-broker-0-2
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: remoting
    port: 10911
    protocol: TCP
    targetPort: 10911
  - name: fast
    port: 10909
    protocol: TCP
    targetPort: 10909
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: orders
    statefulset.kubernetes.io/pod-name: orders-broker-0-2
  type: ClusterIP
---
apiVersion: v1
data:
  orders-namesrv-0.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    logFormat=json
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=orders-namesrv.default.svc.cluster.local:9876
  orders-namesrv-1.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    logFormat=json
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=orders-namesrv.default.svc.cluster.local:9876
  orders-namesrv-2.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    logFormat=json
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=orders-namesrv.default.svc.cluster.local:9876
  orders-namesrv-3.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    logFormat=json
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=orders-namesrv.default.svc.cluster.local:9876
  orders-namesrv-4.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    logFormat=json
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=orders-namesrv.default.svc.cluster.local:9876
  orders-namesrv-5.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    logFormat=json
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=orders-namesrv.default.svc.cluster.local:9876
  orders-namesrv-6.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    logFormat=json
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=orders-namesrv.default.svc.cluster.local:9876
  orders-namesrv-7.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    logFormat=json
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=orders-namesrv.default.svc.cluster.local:9876
  orders-namesrv-8.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    logFormat=json
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=orders-namesrv.default.svc.cluster.local:9876
immutable: true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: c1e9f50c41f0f245
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: namesrv
  name: orders-namesrv-488dc3d0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  clusterName: orders
  namesrvAddr: >-
    orders-namesrv-0.default.svc:9876;orders-namesrv-1.default.svc:9876;orders-namesrv-2.default.svc:9876
  namesrvAddr.ips: 10.96.108.215:9876;10.96.108.216:9876;10.96.108.217:9876
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: a622dc0c7ee712d1
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
  name: orders-client
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: 759c97bdb0fd8de9
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: namesrv
  name: orders-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ingress:
  - ports:
    - port: 9876
      protocol: TCP
  - ports:
    - port: 5557
      protocol: TCP
  podSelector:
    matchLabels:
      gantry.rs/cluster: orders
      gantry.rs/component: namesrv
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: 44211c1d81917168
  labels:
    app.kubernetes.io/component: controller
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: controller
  name: orders-controller
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ingress:
  - ports:
    - port: 9878
      protocol: TCP
  - from:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: gantry-system
      podSelector:
        matchLabels:
          app.kubernetes.io/name: gantry-operator
    ports:
    - port: 5558
      protocol: TCP
  - ports:
    - port: 5557
      protocol: TCP
  podSelector:
    matchLabels:
      gantry.rs/cluster: orders
      gantry.rs/component: controller
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: 76033556af674ca4
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: orders-broker-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ingress:
  - ports:
    - port: 10911
      protocol: TCP
    - port: 10909
      protocol: TCP
    - port: 10910
      protocol: TCP
  - from:
    - podSelector:
        matchLabels:
          gantry.rs/cluster: orders
          gantry.rs/component: broker
          gantry.rs/group: "0"
    ports:
    - port: 10912
      protocol: TCP
  - from:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: gantry-system
      podSelector:
        matchLabels:
          app.kubernetes.io/name: gantry-operator
    ports:
    - port: 5558
      protocol: TCP
  - ports:
    - port: 5557
      protocol: TCP
  podSelector:
    matchLabels:
      gantry.rs/cluster: orders
      gantry.rs/component: broker
      gantry.rs/group: "0"
  policyTypes:
  - Ingress
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    gantry.rs/intent-hash: c5ae2115b490627f
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: namesrv
  name: orders-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      gantry.rs/cluster: orders
      gantry.rs/component: namesrv
  unhealthyPodEvictionPolicy: IfHealthyBudget
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    gantry.rs/intent-hash: 0e6dce0091f6bb46
  labels:
    app.kubernetes.io/component: controller
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: controller
  name: orders-controller
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      gantry.rs/cluster: orders
      gantry.rs/component: controller
  unhealthyPodEvictionPolicy: IfHealthyBudget
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    gantry.rs/intent-hash: d2df6b94af09b356
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: orders-broker-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      gantry.rs/cluster: orders
      gantry.rs/component: broker
      gantry.rs/group: "0"
  unhealthyPodEvictionPolicy: IfHealthyBudget
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: b22ac6c05d860361
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: namesrv
  name: orders-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  podManagementPolicy: Parallel
  replicas: 3
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      gantry.rs/cluster: orders
      gantry.rs/component: namesrv
  serviceName: orders-namesrv-hl
  template:
    metadata:
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
        gantry.rs/template-hash: 9b51b9324d9f7094
      labels:
        app.kubernetes.io/component: namesrv
        app.kubernetes.io/instance: orders
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: orders
        gantry.rs/component: namesrv
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: orders
                  gantry.rs/component: namesrv
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - run
        - --config=/etc/gantry/static/$(POD_NAME).properties
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.name
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.namespace
        - name: POD_UID
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.uid
        - name: POD_IP
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: status.podIP
        - name: NODE_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: spec.nodeName
        image: gantry-namesrv:1.0.0
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 3
          httpGet:
            path: /livez
            port: health
            scheme: HTTP
          periodSeconds: 10
          timeoutSeconds: 1
        name: namesrv
        ports:
        - containerPort: 9876
          name: mq-internal
          protocol: TCP
        - containerPort: 5557
          name: health
          protocol: TCP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: health
            scheme: HTTP
          periodSeconds: 2
          timeoutSeconds: 1
        resources:
          requests:
            cpu: 25m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 30
          httpGet:
            path: /startupz
            port: health
            scheme: HTTP
          periodSeconds: 2
          timeoutSeconds: 1
        volumeMounts:
        - mountPath: /etc/gantry/static
          name: static
        - mountPath: /data
          name: data
        - mountPath: /etc/gantry/access
          name: gantry-access
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: orders
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: orders
            gantry.rs/component: namesrv
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          name: orders-namesrv-488dc3d0
        name: static
      - emptyDir: {}
        name: data
      - name: gantry-access
        secret:
          secretName: orders-access
  updateStrategy:
    type: OnDelete
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 6c0c59455f573a79
  labels:
    app.kubernetes.io/component: controller
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: controller
  name: orders-controller-hl
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  clusterIP: None
  ports:
  - name: remoting
    port: 9878
    protocol: TCP
    targetPort: 9878
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: orders
    gantry.rs/component: controller
  type: ClusterIP
---
apiVersion: v1
data:
  orders-controller-0.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=orders
    controllerAddress=orders-controller-0.orders-controller-hl.default.svc.cluster.local:9878
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=9878
    logFormat=json
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-controller.properties
  orders-controller-1.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=orders
    controllerAddress=orders-controller-1.orders-controller-hl.default.svc.cluster.local:9878
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=9878
    logFormat=json
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-controller.properties
  orders-controller-2.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=orders
    controllerAddress=orders-controller-2.orders-controller-hl.default.svc.cluster.local:9878
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=9878
    logFormat=json
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-controller.properties
  orders-controller-3.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=orders
    controllerAddress=orders-controller-3.orders-controller-hl.default.svc.cluster.local:9878
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=9878
    logFormat=json
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-controller.properties
  orders-controller-4.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=orders
    controllerAddress=orders-controller-4.orders-controller-hl.default.svc.cluster.local:9878
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=9878
    logFormat=json
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-controller.properties
immutable: true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: c1c387f2574a7678
  labels:
    app.kubernetes.io/component: controller
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: controller
  name: orders-controller-a2be5a65
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  orders-controller-0.properties: |
    configRevision=1893456000
    controllerPeers=orders-controller-0.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-1.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-2.orders-controller-hl.default.svc.cluster.local:9878
    electionTimeoutMillis=3000
    heartbeatIntervalMillis=500
    leaseDurationMillis=2000
    logLevel=info
    minInSyncReplicas=2
    onControllerLoss=KeepServing
    replicasPerGroup=3
    uncleanElection=Never
  orders-controller-1.properties: |
    configRevision=1893456000
    controllerPeers=orders-controller-0.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-1.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-2.orders-controller-hl.default.svc.cluster.local:9878
    electionTimeoutMillis=3000
    heartbeatIntervalMillis=500
    leaseDurationMillis=2000
    logLevel=info
    minInSyncReplicas=2
    onControllerLoss=KeepServing
    replicasPerGroup=3
    uncleanElection=Never
  orders-controller-2.properties: |
    configRevision=1893456000
    controllerPeers=orders-controller-0.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-1.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-2.orders-controller-hl.default.svc.cluster.local:9878
    electionTimeoutMillis=3000
    heartbeatIntervalMillis=500
    leaseDurationMillis=2000
    logLevel=info
    minInSyncReplicas=2
    onControllerLoss=KeepServing
    replicasPerGroup=3
    uncleanElection=Never
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: 26bdd5eaaf35fbcb
  labels:
    app.kubernetes.io/component: controller
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: controller
  name: orders-controller-live
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: 3f91e41782427c0c
    gantry.rs/requested: "{\"size\":\"20Gi\"}"
  labels:
    app.kubernetes.io/component: controller
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: controller
  name: orders-controller
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  podManagementPolicy: Parallel
  replicas: 3
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      gantry.rs/cluster: orders
      gantry.rs/component: controller
  serviceName: orders-controller-hl
  template:
    metadata:
      annotations:
        gantry.rs/template-hash: 62548c1fe884c6a3
      labels:
        app.kubernetes.io/component: controller
        app.kubernetes.io/instance: orders
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: orders
        gantry.rs/component: controller
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: orders
                  gantry.rs/component: controller
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - run
        - --config=/etc/gantry/static/$(POD_NAME).properties
        - --live=/etc/gantry/live/$(POD_NAME).properties
        - --store=/data/store
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.name
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.namespace
        - name: POD_UID
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.uid
        - name: POD_IP
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: status.podIP
        - name: NODE_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: spec.nodeName
        image: gantry-controller:1.0.0
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 3
          httpGet:
            path: /livez
            port: health
            scheme: HTTP
          periodSeconds: 10
          timeoutSeconds: 1
        name: controller
        ports:
        - containerPort: 9878
          name: remoting
          protocol: TCP
        - containerPort: 5557
          name: health
          protocol: TCP
        - containerPort: 5558
          name: admin
          protocol: TCP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: health
            scheme: HTTP
          periodSeconds: 2
          timeoutSeconds: 1
        resources:
          requests:
            cpu: 25m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 30
          httpGet:
            path: /startupz
            port: health
            scheme: HTTP
          periodSeconds: 2
          timeoutSeconds: 1
        volumeMounts:
        - mountPath: /data
          name: data
        - mountPath: /etc/gantry/static
          name: static
        - mountPath: /etc/gantry/live
          name: live
        - mountPath: /etc/gantry/internal
          name: internal
        - mountPath: /etc/gantry/access
          name: gantry-access
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: orders
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: orders
            gantry.rs/component: controller
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: orders
            gantry.rs/component: controller
        maxSkew: 1
        nodeTaintsPolicy: Honor
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - configMap:
          name: orders-controller-a2be5a65
        name: static
      - configMap:
          name: orders-controller-live
        name: live
      - name: internal
        secret:
          items:
          - key: token
            path: token
          secretName: orders-internal
      - name: gantry-access
        secret:
          secretName: orders-access
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      annotations:
        gantry.rs/cluster-uid: 11111111-2222-3333-4444-555555555555
      labels:
        gantry.rs/cluster: orders
        gantry.rs/component: controller
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 20Gi
---
apiVersion: v1
data:
  orders-broker-0-0.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=orders
    brokerId=0
    brokerName=orders-broker-0
    drainTimeoutMillis=60000
    enableControllerMode=true
    haListenPort=10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  orders-broker-0-1.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=orders
    brokerId=1
    brokerName=orders-broker-0
    drainTimeoutMillis=60000
    enableControllerMode=true
    haListenPort=10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  orders-broker-0-2.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=orders
    brokerId=2
    brokerName=orders-broker-0
    drainTimeoutMillis=60000
    enableControllerMode=true
    haListenPort=10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  orders-broker-0-3.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=orders
    brokerId=3
    brokerName=orders-broker-0
    drainTimeoutMillis=60000
    enableControllerMode=true
    haListenPort=10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  orders-broker-0-4.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=orders
    brokerId=4
    brokerName=orders-broker-0
    drainTimeoutMillis=60000
    enableControllerMode=true
    haListenPort=10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
immutable: true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: 24d6607aa3325496
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: orders-broker-0-2a5b0ee2
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  orders-broker-0-0.properties: |
    archiveCredentialsDir=/etc/gantry/archive-credentials
    archiveGroups=orders-broker-0
    archiveIntervalMillis=5000
    archiveKeyFile=/etc/gantry/archive-keys/keys
    archiveNextGroup=1
    archiveOwner=fe8ca0903fe7180a
    archiveRegion=eu-central-1
    archiveRetentionHours=720
    archiveUrl=s3://backups/orders
    archiveWindowHours=168
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.169.119
    brokerPermission=6
    cleanFileForciblyEnable=false
    configRevision=1893456000
    controllerAddr=orders-controller-0.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-1.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-2.orders-controller-hl.default.svc.cluster.local:9878
    diskMaxUsedSpaceRatio=75
    diskSpaceCleanForciblyRatio=85
    diskSpaceWarningLevelRatio=90
    fileReservedTime=72
    flushDiskType=SYNC_FLUSH
    flushIntervalCommitLog=500
    haCatchUpBytesPerSecond=0
    haMaxTimeSlaveNotCatchup=15000
    listeners=internal=10.96.169.119:10911
    logLevel=info
    namesrvAddr=orders-namesrv-0.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-1.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-2.orders-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
  orders-broker-0-1.properties: |
    archiveCredentialsDir=/etc/gantry/archive-credentials
    archiveGroups=orders-broker-0
    archiveIntervalMillis=5000
    archiveKeyFile=/etc/gantry/archive-keys/keys
    archiveNextGroup=1
    archiveOwner=fe8ca0903fe7180a
    archiveRegion=eu-central-1
    archiveRetentionHours=720
    archiveUrl=s3://backups/orders
    archiveWindowHours=168
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.169.120
    brokerPermission=6
    cleanFileForciblyEnable=false
    configRevision=1893456000
    controllerAddr=orders-controller-0.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-1.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-2.orders-controller-hl.default.svc.cluster.local:9878
    diskMaxUsedSpaceRatio=75
    diskSpaceCleanForciblyRatio=85
    diskSpaceWarningLevelRatio=90
    fileReservedTime=72
    flushDiskType=SYNC_FLUSH
    flushIntervalCommitLog=500
    haCatchUpBytesPerSecond=0
    haMaxTimeSlaveNotCatchup=15000
    listeners=internal=10.96.169.120:10911
    logLevel=info
    namesrvAddr=orders-namesrv-0.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-1.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-2.orders-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
  orders-broker-0-2.properties: |
    archiveCredentialsDir=/etc/gantry/archive-credentials
    archiveGroups=orders-broker-0
    archiveIntervalMillis=5000
    archiveKeyFile=/etc/gantry/archive-keys/keys
    archiveNextGroup=1
    archiveOwner=fe8ca0903fe7180a
    archiveRegion=eu-central-1
    archiveRetentionHours=720
    archiveUrl=s3://backups/orders
    archiveWindowHours=168
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.169.121
    brokerPermission=6
    cleanFileForciblyEnable=false
    configRevision=1893456000
    controllerAddr=orders-controller-0.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-1.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-2.orders-controller-hl.default.svc.cluster.local:9878
    diskMaxUsedSpaceRatio=75
    diskSpaceCleanForciblyRatio=85
    diskSpaceWarningLevelRatio=90
    fileReservedTime=72
    flushDiskType=SYNC_FLUSH
    flushIntervalCommitLog=500
    haCatchUpBytesPerSecond=0
    haMaxTimeSlaveNotCatchup=15000
    listeners=internal=10.96.169.121:10911
    logLevel=info
    namesrvAddr=orders-namesrv-0.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-1.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-2.orders-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: 188b45318550c891
    gantry.rs/name-servers-since: "2030-01-01T00:00:00Z"
    gantry.rs/permission-since: "2030-01-01T00:00:00Z"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: orders-broker-0-live
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: 60170949f05bdc56
    gantry.rs/requested: "{\"size\":\"100Gi\"}"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: orders-broker-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  podManagementPolicy: Parallel
  replicas: 3
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      gantry.rs/cluster: orders
      gantry.rs/component: broker
      gantry.rs/group: "0"
  serviceName: orders-broker-hl
  template:
    metadata:
      annotations:
        gantry.rs/archive-secrets: 3be36f67
        gantry.rs/controlled: "true"
        gantry.rs/template-hash: d76d4a0e2aefc34a
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: orders
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: orders
        gantry.rs/component: broker
        gantry.rs/group: "0"
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: orders
                  gantry.rs/component: broker
                  gantry.rs/group: "0"
              topologyKey: kubernetes.io/hostname
            weight: 100
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: orders
                  gantry.rs/component: broker
              topologyKey: kubernetes.io/hostname
            weight: 50
      automountServiceAccountToken: false
      containers:
      - args:
        - run
        - --config=/etc/gantry/static/$(POD_NAME).properties
        - --live=/etc/gantry/live/$(POD_NAME).properties
        - --store=/data/store
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.name
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.namespace
        - name: POD_UID
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.uid
        - name: POD_IP
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: status.podIP
        - name: NODE_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: spec.nodeName
        image: gantry-broker:1.0.0
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 3
          httpGet:
            path: /livez
            port: health
            scheme: HTTP
          periodSeconds: 10
          timeoutSeconds: 1
        name: broker
        ports:
        - containerPort: 10911
          name: remoting
          protocol: TCP
        - containerPort: 10909
          name: fast
          protocol: TCP
        - containerPort: 10912
          name: ha
          protocol: TCP
        - containerPort: 5557
          name: health
          protocol: TCP
        - containerPort: 5558
          name: admin
          protocol: TCP
        - containerPort: 10910
          name: secure
          protocol: TCP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: health
            scheme: HTTP
          periodSeconds: 2
          timeoutSeconds: 1
        resources:
          requests:
            cpu: 100m
            memory: 256Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 30
          httpGet:
            path: /startupz
            port: health
            scheme: HTTP
          periodSeconds: 2
          timeoutSeconds: 1
        volumeMounts:
        - mountPath: /data
          name: data
        - mountPath: /etc/gantry/static
          name: static
        - mountPath: /etc/gantry/live
          name: live
        - mountPath: /etc/gantry/internal
          name: internal
        - mountPath: /etc/gantry/access
          name: gantry-access
        - mountPath: /etc/gantry/archive-credentials
          name: gantry-archive-credentials
        - mountPath: /etc/gantry/archive-keys
          name: gantry-archive-keys
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: orders
      terminationGracePeriodSeconds: 120
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: orders
            gantry.rs/component: broker
            gantry.rs/group: "0"
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: orders
            gantry.rs/component: broker
            gantry.rs/group: "0"
        maxSkew: 1
        nodeTaintsPolicy: Honor
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - configMap:
          name: orders-broker-0-2a5b0ee2
        name: static
      - configMap:
          name: orders-broker-0-live
        name: live
      - name: internal
        secret:
          items:
          - key: token
            path: token
          secretName: orders-internal
      - name: gantry-access
        secret:
          secretName: orders-access
      - name: gantry-archive-credentials
        secret:
          optional: true
          secretName: orders-bucket
      - name: gantry-archive-keys
        secret:
          optional: true
          secretName: orders-archive-key
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      annotations:
        gantry.rs/cluster-uid: 11111111-2222-3333-4444-555555555555
      labels:
        gantry.rs/cluster: orders
        gantry.rs/component: broker
        gantry.rs/group: "0"
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 100Gi
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  annotations:
    gantry.rs/intent-hash: b89fb57693c4b457
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
  name: orders
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  podMetricsEndpoints:
  - interval: 30s
    path: /metrics
    port: health
  selector:
    matchLabels:
      gantry.rs/cluster: orders
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  annotations:
    gantry.rs/intent-hash: 031962638250be7e
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
  name: orders
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  groups:
  - name: gantry
    rules:
    - alert: GantryMemberNotReady
      annotations:
        description: "`gantry explain orders` says why the pod does not run. A pod on a lost node restarts when the node returns, or when you delete the node from Kubernetes."
        runbook: docs/troubleshooting.md#membernotready
        runbook_url: docs/troubleshooting.md#membernotready
        summary: "{{ $labels.pod }} is not ready; see kubectl gantry explain"
      expr: >-
        (kube_pod_status_ready{namespace="default",pod=~"orders-namesrv-[0-9]+|orders-broker-[0-9]+-[0-9]+|orders-controller-[0-9]+",condition="true"} == 0) unless on (pod) gantry_broker_archive_problem{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason=~"Restoring"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: warning
    - alert: GantryMessagesRefused
      annotations:
        description: >-
          Raise `brokers.storage.size`, let lagging consumer groups catch up, or shorten
          the retention (`brokers.storage.fileReservedTime`). Producers need no restart.
        runbook: docs/troubleshooting.md#storagepressure
        runbook_url: docs/troubleshooting.md#storagepressure
        summary: the disk of {{ $labels.pod }} is so full that it rejects sends
      expr: >-
        gantry_broker_writes_refused{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"} == 1
      for: 1m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryDiskNearlyFull
      annotations:
        description: >-
          Raise `brokers.storage.size`, let lagging consumer groups catch up, or shorten
          the retention (`brokers.storage.fileReservedTime`). Producers need no restart.
        runbook: docs/troubleshooting.md#storagepressure
        runbook_url: docs/troubleshooting.md#storagepressure
        summary: "the disk of {{ $labels.pod }} is {{ $value }} percent full: it will soon reject sends"
      expr: >-
        max_over_time(gantry_broker_disk_used_percent{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"}[15m]) >= 85
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: warning
    - alert: GantrySlaveOutOfSync
      annotations:
        description: "Wait: the slave catches up automatically, and `gantry status orders` shows its lag. If the lag does not fall, its disk or network is slower than the producers, or `brokers.replication.catchUpBytesPerSecond` is too low."
        runbook: docs/troubleshooting.md#replicaoutofsync
        runbook_url: docs/troubleshooting.md#replicaoutofsync
        summary: "{{ $labels.pod }} does not have all of its master's messages; see kubectl gantry status"
      expr: >-
        (gantry_broker_slave_connected{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"} == 0 or gantry_broker_slave_lag_seconds{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"} > 60) unless on (pod) max by (pod) (gantry_broker_archive_standby{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"} or gantry_broker_archive_problem{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason=~"Restoring"} == 1) == 1
      for: 15m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: warning
    - alert: GantryDeadLetters
      annotations:
        description: "`gantry dead-letters show GROUP` lists the messages, and `gantry message show ID` shows one in full. The consumers' logs show why they failed. After the fix, `gantry dead-letters resend GROUP --group-only` resends the messages. `gantry dead-letters delete GROUP` deletes them."
        runbook: docs/troubleshooting.md#deadletters
        runbook_url: docs/troubleshooting.md#deadletters
        summary: >-
          consumers of {{ $labels.group }} moved messages to the dead-letter queue; see
          gantry dead-letters show {{ $labels.group }}
      expr: >-
        sum by (group)
        (delta(gantry_broker_dead_letters{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"}[15m]) and on (pod)
        gantry_broker_followers{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"}) > 0
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: warning
    - alert: GantryDeletedUnread
      annotations:
        description: "`gantry group describe GROUP` shows how many, by topic. Have the producers send them again, or [restore](operate/backup.md) them. Then raise `brokers.storage.fileReservedTime` or the volume size, and remove `brokers.storage.whenFull: DeleteOldest`. Delete a consumer group that is no longer used."
        runbook: docs/troubleshooting.md#deletedunread
        runbook_url: docs/troubleshooting.md#deletedunread
        summary: >-
          retention has deleted messages of {{ $labels.topic }} that {{ $labels.group }}
          had not consumed; see gantry group describe {{ $labels.group }}
      expr: >-
        time() - max by (group, topic)
        (last_over_time(gantry_broker_deleted_unread_timestamp_seconds{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"}[5m])) <
        3600
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryLogHeld
      annotations:
        description: >-
          The message names the reader and the commands. Start a consumer group's
          consumers. If it does not need these messages, run `gantry group skip GROUP`. If it is
          unused, run `gantry group delete GROUP`. If a topic needs no consumer group, run
          `gantry topic create TOPIC --retention DURATION`. Connect an MQTT client, or run
          `gantry mqtt session delete CLIENT_ID`. `gantry disks` shows how much time is left.
        runbook: docs/troubleshooting.md#logheld
        runbook_url: docs/troubleshooting.md#logheld
        summary: >-
          unread messages stay beyond their retention time and fill the storage (consumer
          group {{ $labels.group }}, topic {{ $labels.topic }}); see gantry disks, then
          run the consumers, gantry group skip or gantry group delete
      expr: >-
        max by (group, topic)
        (last_over_time(gantry_broker_log_held{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"}[5m])) > 0
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: warning
    - alert: GantryConsumerLag
      annotations:
        description: "`gantry group describe GROUP` shows the lag and the consumer of each queue. If no consumer is connected, start the application. If all queues are behind, add consumers. If one queue is behind, look for a blocked handler in its consumer. With gRPC or POP consumers, also look for a message that keeps failing: it ages while it waits for its retry. Delete an unused consumer group with `gantry group delete GROUP`, and silence the alert for a consumer group or topic that is behind on purpose."
        runbook: docs/troubleshooting.md#consumerlag
        runbook_url: docs/troubleshooting.md#consumerlag
        summary: "{{ $labels.group }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}; see gantry group describe {{ $labels.group }}"
      expr: >-
        (max by (group, topic)
        (last_over_time(gantry_broker_consumer_lag_seconds{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"}[5m])) > 300) unless on ()
        min(max by (pod)
        (gantry_broker_archive_standby{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"} or
        gantry_broker_archive_problem{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason=~"Restoring"} == 1)) == 1
      for: 10m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: warning
    - alert: GantryConsumersFail
      annotations:
        description: "`gantry group describe GROUP` lists the consumers; their logs show why they fail. After the fix, pending retries are delivered automatically. `gantry dead-letters resend GROUP --group-only` resends the messages in the dead-letter queue."
        runbook: docs/troubleshooting.md#consumersfail
        runbook_url: docs/troubleshooting.md#consumersfail
        summary: >-
          consumers of {{ $labels.group }} fail on nearly every message; see gantry group
          describe {{ $labels.group }}
      expr: >-
        sum by (group)
        (increase(gantry_broker_failed_messages_total{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"}[5m])) > 10 and sum by (group)
        (increase(gantry_broker_failed_messages_total{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"}[5m])) > 0.9 * sum by (group) (increase(gantry_broker_consumed_messages_total{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"}[5m]))
      for: 10m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryTransactionsUndecided
      annotations:
        description: "`gantry transaction list` shows the messages and their producer groups. Start a producer of that producer group, or repair its database; `gantry transaction check ID` asks it at once. If no producer can answer, look the transaction up yourself, and run `gantry transaction commit ID` or `gantry transaction rollback ID`."
        runbook: docs/troubleshooting.md#transactionsundecided
        runbook_url: docs/troubleshooting.md#transactionsundecided
        summary: >-
          transactions at {{ $labels.pod }} are neither committed nor rolled back; see
          gantry transaction list
      expr: >-
        (gantry_broker_oldest_transaction_seconds{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"} > 600 or increase(gantry_broker_transactions_given_up_total{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"}[15m]) > 0) unless on () min(max by (pod) (gantry_broker_archive_standby{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"} or gantry_broker_archive_problem{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason=~"Restoring"} == 1)) == 1
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: warning
    - alert: GantryDelayedMessagesLate
      annotations:
        description: >-
          If the broker cannot write to its disk, its log has a line `delayed messages
          are late` with the cause. Otherwise, more messages are due than the broker can
          write. Most often these are retries of a consumer group that fails on every message;
          check with `gantry group describe GROUP`.
        runbook: docs/troubleshooting.md#delayedmessageslate
        runbook_url: docs/troubleshooting.md#delayedmessageslate
        summary: >-
          delayed messages and retries of {{ $labels.pod }} are {{ $value |
          humanizeDuration }} late
      expr: >-
        (gantry_broker_delayed_late_seconds{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"} > 60) unless on () min(max by (pod) (gantry_broker_archive_standby{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"} or gantry_broker_archive_problem{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason=~"Restoring"} == 1)) == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: warning
    - alert: GantryPossibleLoss
      annotations:
        description: "Have producers resend what they sent shortly before the time in the message. Keep the former master's volume, and copy its `set-aside` directory: it has the truncated messages."
        runbook: docs/troubleshooting.md#possibleloss
        runbook_url: docs/troubleshooting.md#possibleloss
        summary: "{{ $labels.pod }} has truncated confirmed messages and set them aside"
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason="PossibleLoss"} == 1
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryLogDamaged
      annotations:
        description: "If the broker group has other replicas, start them: the broker repairs the damage automatically from one of them. If no replica has a good copy, let each consumer group read up to the named messages, then skip them with `gantry group reset GROUP --topic TOPIC --broker BROKER --queue QUEUE --to OFFSET`. OFFSET is the last named offset plus one."
        runbook: docs/troubleshooting.md#logdamaged
        runbook_url: docs/troubleshooting.md#logdamaged
        summary: "{{ $labels.pod }} has unreadable messages and has found no good copy yet"
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason="LogDamaged"} == 1
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryDiskFailing
      annotations:
        description: >-
          Check the volume and the kernel log of its node. To replace the disk while
          another replica is in sync, run `gantry replace-store orders POD --yes`, then delete
          the pod and its volume claim.
        runbook: docs/troubleshooting.md#diskfailing
        runbook_url: docs/troubleshooting.md#diskfailing
        summary: writes to the disk of {{ $labels.pod }} fail or hang
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason="DiskFailing"} == 1
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryTableDamaged
      annotations:
        description: "Start the broker group's other replicas and restart this broker: it copies the table from one of them. Without another replica, create the missing entries again, then remove the file that the message names."
        runbook: docs/troubleshooting.md#tabledamaged
        runbook_url: docs/troubleshooting.md#tabledamaged
        summary: a metadata table of {{ $labels.pod }} is damaged
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason="TableDamaged"} == 1
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryLogIncomplete
      annotations:
        description: "Free or add disk space: the replica then copies the segments automatically. If the reason persists, make the replica copy the whole log: run `gantry replace-store orders POD --yes`, then delete the pod and its volume claim."
        runbook: docs/troubleshooting.md#logincomplete
        runbook_url: docs/troubleshooting.md#logincomplete
        summary: "{{ $labels.pod }} lacks old segments that its master has"
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason="LogIncomplete"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: warning
    - alert: GantryClockSkew
      annotations:
        description: Check time synchronization (NTP) on the node of the pod that the message names.
        runbook: docs/troubleshooting.md#clockskew
        runbook_url: docs/troubleshooting.md#clockskew
        summary: the clock of {{ $labels.pod }} is or was wrong
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason="ClockSkew"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: warning
    - alert: GantryConnectionLimit
      annotations:
        description: >-
          Look for a client that leaks connections. Otherwise raise `maxConnections` in
          `brokers.config`; the broker's log says whether the limit on open files is the
          cause instead.
        runbook: docs/troubleshooting.md#connectionlimit
        runbook_url: docs/troubleshooting.md#connectionlimit
        summary: "{{ $labels.pod }} is at its connection limit"
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason="ConnectionLimit"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: warning
    - alert: GantryTableNearLimit
      annotations:
        description: "Delete unused topics and consumer groups, or raise the setting that the message names in `brokers.config`: `maxTopics`, `maxTotalQueues`, `maxConsumerGroups`, `maxConsumerOffsets` or `maxAttributeBytes`."
        runbook: docs/troubleshooting.md#tablenearlimit
        runbook_url: docs/troubleshooting.md#tablenearlimit
        summary: a metadata table of {{ $labels.pod }} is nearly full
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason="TableNearLimit"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: warning
    - alert: GantryBrokerFault
      annotations:
        description: >-
          Follow the message, and look its reason up in the manual of the broker's
          version.
        runbook: docs/troubleshooting.md#brokerfault
        runbook_url: docs/troubleshooting.md#brokerfault
        summary: "{{ $labels.pod }} reports {{ $labels.reason }}; see kubectl gantry explain"
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason!~"PossibleLoss|LogDamaged|DiskFailing|TableDamaged|LogIncomplete|ClockSkew|ConnectionLimit|TableNearLimit|DeadLetters|DeletedUnread|LogHeld|LogRepaired|StoragePressure|TransactionsUndecided"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: warning
    - alert: GantryCertificateExpiring
      annotations:
        description: >-
          With issuer `Secret`, put a new certificate into your Secret. With
          `CertManager`, see `kubectl describe certificate orders-tls`. With any issuer, the operator
          must be running and the cluster not paused.
        runbook: docs/troubleshooting.md#expiring
        runbook_url: docs/troubleshooting.md#expiring
        summary: >-
          the {{ $labels.certificate }} certificate of {{ $labels.pod }} expires in {{
          $value | humanizeDuration }}
      expr: >-
        (gantry_certificate_not_after_seconds{namespace="default",pod=~"orders-(broker|controller|namesrv|proxy)-.+"} > 0) - time() < 1296000
      for: 1m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryWrongSignatures
      annotations:
        description: >-
          Find the user and the address in the `audit` lines of the brokers' logs. Either
          an application has an old password, or an attacker is guessing passwords.
        runbook: docs/troubleshooting.md#wrongsignatures
        runbook_url: docs/troubleshooting.md#wrongsignatures
        summary: requests keep arriving with a wrong password
      expr: >-
        sum(increase(gantry_refused_requests_total{namespace="default",pod=~"orders-(broker|controller|namesrv|proxy)-.+",reason="signature"}[5m])) > 0
      for: 10m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: warning
    - alert: GantryQuotaExceeded
      annotations:
        description: >-
          See its quotas with `gantry access quota USER`. Reduce the application's load,
          or raise the quota in the `RocketMQUser` or in `acl.quotas`.
        runbook: docs/troubleshooting.md#quotaexceeded
        runbook_url: docs/troubleshooting.md#quotaexceeded
        summary: user {{ $labels.user }} keeps being rejected by its quota {{ $labels.quota }}
      expr: >-
        sum by (user, quota)
        (increase(gantry_quota_rejections_total{namespace="default",pod=~"orders-(broker|controller|namesrv|proxy)-.+"}[5m])) > 0
      for: 15m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: warning
    - alert: GantryNoNameServer
      annotations:
        description: "`gantry explain orders` says why their pods do not run."
        runbook: docs/troubleshooting.md#nonameserver
        runbook_url: docs/troubleshooting.md#nonameserver
        summary: "no name server of default/orders is ready: clients find no routes"
      expr: >-
        (sum(kube_pod_status_ready{namespace="default",pod=~"orders-namesrv-[0-9]+",condition="true"}) or vector(0)) == 0
      for: 1m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryNoControllerLeader
      annotations:
        description: >-
          An election takes a few seconds. If it takes longer, check that the
          controllers' pods run and reach each other at port 9878.
        runbook: docs/troubleshooting.md#nocontrollerleader
        runbook_url: docs/troubleshooting.md#nocontrollerleader
        summary: "the controllers have no leader: a master that fails is not replaced"
      expr: >-
        sum(gantry_controller_leader{namespace="default",pod=~"orders-controller-[0-9]+"}) == 0 or sum(kube_pod_status_ready{namespace="default",pod=~"orders-controller-[0-9]+",condition="true"}) == 0
      for: 2m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryGroupNotWritable
      annotations:
        description: "`gantry explain orders` says why the master's pod does not run: most often its image, its volume, its node, or its store. In modes `Async` and `Sync` there is no failover; the master restarts with its own volume. In mode `Controller`, restore the replica that the election waits for; if it is lost, see docs/operate/failover.md#unclean-election."
        runbook: docs/troubleshooting.md#groupwithoutmaster
        runbook_url: docs/troubleshooting.md#groupwithoutmaster
        summary: "{{ $labels.group }} has no master that can acknowledge; see kubectl gantry explain"
      expr: >-
        (max by (group)
        (gantry_controller_group_writable{namespace="default",pod=~"orders-controller-[0-9]+"}) == 0) unless on () min(max by (pod)
        (gantry_broker_archive_standby{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"} or
        gantry_broker_archive_problem{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason=~"Restoring"} == 1)) == 1
      for: 1m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryFrequentFailovers
      annotations:
        description: "`status.lastFailover.cause` has the cause. `MasterEnded`: look for crashes and memory limits. `MasterSilent`: give brokers and controllers CPU requests, check the network, or raise `controllers.failover.electionTimeout`."
        runbook: docs/troubleshooting.md#frequentfailovers
        runbook_url: docs/troubleshooting.md#frequentfailovers
        summary: the master of {{ $labels.group }} changes repeatedly
      expr: >-
        max by (group)
        (max_over_time(gantry_controller_group_epoch{namespace="default",pod=~"orders-controller-[0-9]+"}[15m])) - min by (group)
        (min_over_time(gantry_controller_group_epoch{namespace="default",pod=~"orders-controller-[0-9]+"}[15m]))
        > 6
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: warning
    - alert: GantryLossyFailover
      annotations:
        description: "Have producers resend what they sent shortly before the time in the message. Keep the former master's volume, and copy its `set-aside` directory: it has the truncated messages."
        runbook: docs/troubleshooting.md#possibleloss
        runbook_url: docs/troubleshooting.md#possibleloss
        summary: a failover of {{ $labels.group }} may have lost acknowledged messages
      expr: >-
        abs(time() - max by (group)
        (max_over_time(gantry_controller_group_lossy_failover_timestamp_seconds{namespace="default",pod=~"orders-controller-[0-9]+"}[3600s]))) < 3600
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryControllerStateLost
      annotations:
        description: >-
          Restore the current volumes. If that is impossible, empty the remaining ones
          and run `gantry controllers rebuild --cluster orders`. Each broker group then waits
          for all its replicas and elects the one with the longest log, so no acknowledged
          message is lost.
        runbook: docs/troubleshooting.md#statelost
        runbook_url: docs/troubleshooting.md#statelost
        summary: "broker group {{ $labels.index }} is in a later epoch than the controllers know: a master that fails is not replaced"
      expr: >-
        max by (index)
        (label_replace(gantry_broker_epoch{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"}, "index", "$1", "pod", ".*-([0-9]+)-[0-9]+")) > max by
        (index)
        (label_replace(gantry_controller_group_epoch{namespace="default",pod=~"orders-controller-[0-9]+"} > 0, "index", "$1", "group", "orders-broker-([0-9]+)"))
      for: 2m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryArchiveDamaged
      annotations:
        description: >-
          Run `gantry archive verify` to list the affected objects, and recover them from
          the bucket's versioning. Make sure that no lifecycle rule expires objects below
          `archive.url`. The reason ends about 10 minutes after the objects are back, or
          when they expire. A copy that waits says whether `restore.allowMissingMessages`
          lets it continue without them.
        runbook: docs/troubleshooting.md#archivedamaged
        runbook_url: docs/troubleshooting.md#archivedamaged
        summary: "{{ $labels.pod }} found a missing or damaged object in the archive"
      expr: >-
        gantry_broker_archive_problem{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason=~"ArchiveDamaged"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryArchiveEmpty
      annotations:
        description: >-
          Give both sites the same `archive.url`, `archive.endpoint`, `metadata.name` and
          broker groups. To start this site without messages instead, set
          `archive.primary` to it and run `gantry promote orders --force --allow-empty`.
        runbook: docs/troubleshooting.md#archiveempty
        runbook_url: docs/troubleshooting.md#archiveempty
        summary: the standby {{ $labels.pod }} finds no archive to follow
      expr: >-
        gantry_broker_archive_problem{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason=~"ArchiveEmpty"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryArchiveIncomplete
      annotations:
        description: "Wait for the replication, or put the object back. If it is lost, run `gantry promote orders --force`: a standby then continues from that time, and a primary continues the archive from its own log."
        runbook: docs/troubleshooting.md#archiveincomplete
        runbook_url: docs/troubleshooting.md#archiveincomplete
        summary: "{{ $labels.pod }} cannot read the archive to its end"
      expr: >-
        gantry_broker_archive_problem{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason=~"ArchiveIncomplete"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryArchiveKeyMissing
      annotations:
        description: >-
          Put the archive's key into the entry `keys` of the Secret of
          `archive.encryption`, and keep earlier keys on the following lines. `gantry archive status` lists
          the keys in use. To add or remove encryption, set a new `archive.url`.
        runbook: docs/troubleshooting.md#archivekeymissing
        runbook_url: docs/troubleshooting.md#archivekeymissing
        summary: "{{ $labels.pod }} lacks the encryption key of the archive"
      expr: >-
        gantry_broker_archive_problem{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason=~"ArchiveKeyMissing"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryArchiveMismatch
      annotations:
        description: >-
          Give this cluster an `archive.url` of its own. A standby must have the same
          `metadata.name`, `clusterName` and segment size as the primary.
        runbook: docs/troubleshooting.md#archivemismatch
        runbook_url: docs/troubleshooting.md#archivemismatch
        summary: the archive of {{ $labels.pod }} belongs to another cluster or log
      expr: >-
        gantry_broker_archive_problem{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason=~"ArchiveMismatch"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryArchiveUnsupported
      annotations:
        description: >-
          Use storage with conditional writes. If the message names a format, raise
          `version`; upgrade a standby before its primary.
        runbook: docs/troubleshooting.md#archiveunsupported
        runbook_url: docs/troubleshooting.md#archiveunsupported
        summary: "{{ $labels.pod }} cannot use the archive or its storage"
      expr: >-
        gantry_broker_archive_problem{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason=~"ArchiveUnsupported"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryAwaitingJournal
      annotations:
        description: >-
          Repair the access to the storage; the message has its error. If you are sure
          that no other site has taken over, set `archive.primary` back to this site.
        runbook: docs/troubleshooting.md#awaitingjournal
        runbook_url: docs/troubleshooting.md#awaitingjournal
        summary: "{{ $labels.pod }} serves no clients until it can read the archive"
      expr: >-
        gantry_broker_archive_problem{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason=~"AwaitingJournal"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryDiverged
      annotations:
        description: >-
          Run `gantry rejoin orders`. It saves those messages in the archive and makes
          this cluster a standby. `gantry restore --stranded` then sends them again.
        runbook: docs/troubleshooting.md#diverged
        runbook_url: docs/troubleshooting.md#diverged
        summary: another site was promoted, and {{ $labels.pod }} has messages that it lacks
      expr: >-
        gantry_broker_archive_problem{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason=~"Diverged"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryNotRestorable
      annotations:
        description: "`gantry archive status URL` shows the broker groups and the times that can be restored. Correct `restore.time`, `restore.from` or `brokers.groups`."
        runbook: docs/troubleshooting.md#notrestorable
        runbook_url: docs/troubleshooting.md#notrestorable
        summary: "{{ $labels.pod }} cannot restore what spec.restore asks for"
      expr: >-
        gantry_broker_archive_problem{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason=~"NotRestorable"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
    - alert: GantryArchiveLag
      annotations:
        description: "The message of `Archived` has the storage's error: check `archive.url`, `archive.endpoint`, the Secret of `archive.credentials` and egress rules. Brokers catch up by themselves. If the outage lasts, raise `brokers.storage.size`, or remove `archive`, which leaves a gap in the backup. With two sites, `maxLag: 0s` resumes sends; set it only if the standby will not be promoted."
        runbook: docs/troubleshooting.md#archivebehind
        runbook_url: docs/troubleshooting.md#archivebehind
        summary: the archive of {{ $labels.pod }} is {{ $value | humanizeDuration }} behind
      expr: >-
        gantry_broker_archive_lag_seconds{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"} > 300 unless on (pod) gantry_broker_archive_problem{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason=~"Backfilling"} == 1
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: warning
    - alert: GantryArchiveUnreachable
      annotations:
        description: "The message of `Archived` has the storage's error: check `archive.url`, `archive.endpoint`, the Secret of `archive.credentials` and egress rules. Brokers catch up by themselves. If the outage lasts, raise `brokers.storage.size`, or remove `archive`, which leaves a gap in the backup. With two sites, `maxLag: 0s` resumes sends; set it only if the standby will not be promoted."
        runbook: docs/troubleshooting.md#archivebehind
        runbook_url: docs/troubleshooting.md#archivebehind
        summary: the storage of the archive keeps failing for {{ $labels.pod }}
      expr: >-
        gantry_broker_archive_problem{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason=~"ArchiveBehind"} == 1
      for: 10m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: warning
    - alert: GantryAwaitingStandby
      annotations:
        description: >-
          Check the name, set the same `archive.primary` on the other site, and check
          that it is `Ready`. If it does not exist yet, run `gantry handover orders` here. To
          cancel, set `archive.primary` back.
        runbook: docs/troubleshooting.md#awaitingstandby
        runbook_url: docs/troubleshooting.md#awaitingstandby
        summary: the switchover of {{ $labels.pod }} waits for the other site
      expr: >-
        gantry_broker_archive_problem{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+",reason=~"AwaitingStandby"} == 1
      for: 10m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: warning
    - alert: GantryStrandedMessages
      annotations:
        description: >-
          Run `gantry restore --stranded`. It sends them, and names those that it cannot
          send. `--list` only shows them.
        runbook: docs/troubleshooting.md#strandedmessages
        runbook_url: docs/troubleshooting.md#strandedmessages
        summary: "{{ $labels.pod }} found stranded messages in the archive; run gantry restore --stranded"
      expr: >-
        gantry_broker_archive_stranded_bytes{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"} > 0
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: warning
    - alert: GantryArchiveFillsDisk
      annotations:
        description: "The message of `Archived` has the storage's error: check `archive.url`, `archive.endpoint`, the Secret of `archive.credentials` and egress rules. Brokers catch up by themselves. If the outage lasts, raise `brokers.storage.size`, or remove `archive`, which leaves a gap in the backup. With two sites, `maxLag: 0s` resumes sends; set it only if the standby will not be promoted."
        runbook: docs/troubleshooting.md#archivebehind
        runbook_url: docs/troubleshooting.md#archivebehind
        summary: >-
          the disk of {{ $labels.pod }} is {{ $value }} percent full of messages that are
          not archived; it will reject sends
      expr: >-
        gantry_broker_disk_used_percent{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"} >= 75 and on (pod) gantry_broker_archive_held_bytes{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"} > on (pod) 0.5 * (gantry_broker_log_end_bytes{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"} - gantry_broker_log_begin_bytes{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"})
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: orders
        severity: critical
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/contents: "2048976000"
    gantry.rs/intent-hash: 511cc60dc2bed354
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
  name: orders-ca
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/contents: "2048976000"
    gantry.rs/intent-hash: 5ad0d84a71449e85
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
  name: orders-members-ca
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/contents: "{\"delivered\":0,\"innerUser\":null,\"member\":{\"issuer\":\"\",\"names\":[\"members.gantry.internal\"],\"trusted\":\"\",\"trustsFormer\":false,\"until\":1901232000,\"validityS\":7776000,\"version\":\"2048976000\"},\"posture\":{\"acl\":\"Enforce\",\"clientAuth\":\"None\",\"defaultPolicy\":\"Deny\",\"internal\":\"Required\",\"listeners\":{\"internal\":\"Permissive\"}},\"revision\":1893456000,\"server\":{\"issuer\":\"\",\"names\":[\"*.orders-broker-hl.default.svc.cluster.local\",\"*.orders-controller-hl.default.svc.cluster.local\",\"*.orders-namesrv-hl.default.svc.cluster.local\",\"10.96.108.215\",\"10.96.108.216\",\"10.96.108.217\",\"10.96.12.212\",\"10.96.169.119\",\"10.96.169.120\",\"10.96.169.121\",\"127.0.0.1\",\"localhost\",\"orders-namesrv\",\"orders-namesrv-0\",\"orders-namesrv-0.default\",\"orders-namesrv-0.default.svc\",\"orders-namesrv-0.default.svc.cluster.local\",\"orders-namesrv-1\",\"orders-namesrv-1.default\",\"orders-namesrv-1.default.svc\",\"orders-namesrv-1.default.svc.cluster.local\",\"orders-namesrv-2\",\"orders-namesrv-2.default\",\"orders-namesrv-2.default.svc\",\"orders-namesrv-2.default.svc.cluster.local\",\"orders-namesrv.default\",\"orders-namesrv.default.svc\",\"orders-namesrv.default.svc.cluster.local\"],\"trusted\":\"\",\"trustsFormer\":false,\"until\":1901232000,\"validityS\":7776000,\"version\":\"2048976000\"},\"superUser\":null,\"switching\":false}"
    gantry.rs/intent-hash: 2a1e2e1c0123e948
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
  name: orders-access
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/intent-hash: 39785f2745fef706
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
  name: orders-admin
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/intent-hash: 3d827c76249d9d28
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
  name: orders-app
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
