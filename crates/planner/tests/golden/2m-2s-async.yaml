apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  annotations:
    gantry.rs/intent-hash: 5d9204760365887e
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
  name: two-slaves-async
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/intent-hash: 306cc55909342b5f
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
  name: two-slaves-async-internal
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: bae4e4a9ddf95d39
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: namesrv
  name: two-slaves-async-namesrv-hl
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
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
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: namesrv
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 2f60bf37fee213b8
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: namesrv
  name: two-slaves-async-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: namesrv
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 571de85fc299e981
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: namesrv
  name: two-slaves-async-namesrv-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: two-slaves-async
    statefulset.kubernetes.io/pod-name: two-slaves-async-namesrv-0
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 1dcbd5be22ac0995
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: namesrv
  name: two-slaves-async-namesrv-1
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: two-slaves-async
    statefulset.kubernetes.io/pod-name: two-slaves-async-namesrv-1
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: e0ffef8593fd184c
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: broker
  name: two-slaves-async-broker-hl
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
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
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: broker
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 269f5451f22fb08a
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: two-slaves-async-broker-0-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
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
    gantry.rs/cluster: two-slaves-async
    statefulset.kubernetes.io/pod-name: two-slaves-async-broker-0-0
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: f5c122b435cf49fa
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: two-slaves-async-broker-0-1
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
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
    gantry.rs/cluster: two-slaves-async
    statefulset.kubernetes.io/pod-name: two-slaves-async-broker-0-1
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 0c5786599da3e7bd
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: two-slaves-async-broker-1-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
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
    gantry.rs/cluster: two-slaves-async
    statefulset.kubernetes.io/pod-name: two-slaves-async-broker-1-0
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: cc2f9e0dbf9f8fed
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: two-slaves-async-broker-1-1
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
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
    gantry.rs/cluster: two-slaves-async
    statefulset.kubernetes.io/pod-name: two-slaves-async-broker-1-1
  type: ClusterIP
---
apiVersion: v1
data:
  two-slaves-async-namesrv-0.properties: |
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
    warmUpPeers=two-slaves-async-namesrv.default.svc.cluster.local:9876
  two-slaves-async-namesrv-1.properties: |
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
    warmUpPeers=two-slaves-async-namesrv.default.svc.cluster.local:9876
  two-slaves-async-namesrv-2.properties: |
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
    warmUpPeers=two-slaves-async-namesrv.default.svc.cluster.local:9876
  two-slaves-async-namesrv-3.properties: |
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
    warmUpPeers=two-slaves-async-namesrv.default.svc.cluster.local:9876
  two-slaves-async-namesrv-4.properties: |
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
    warmUpPeers=two-slaves-async-namesrv.default.svc.cluster.local:9876
  two-slaves-async-namesrv-5.properties: |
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
    warmUpPeers=two-slaves-async-namesrv.default.svc.cluster.local:9876
  two-slaves-async-namesrv-6.properties: |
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
    warmUpPeers=two-slaves-async-namesrv.default.svc.cluster.local:9876
  two-slaves-async-namesrv-7.properties: |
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
    warmUpPeers=two-slaves-async-namesrv.default.svc.cluster.local:9876
  two-slaves-async-namesrv-8.properties: |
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
    warmUpPeers=two-slaves-async-namesrv.default.svc.cluster.local:9876
immutable: true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: 9fb17c60170033c2
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: namesrv
  name: two-slaves-async-namesrv-775533dc
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  clusterName: two-slaves-async
  namesrvAddr: >-
    two-slaves-async-namesrv-0.default.svc:9876;two-slaves-async-namesrv-1.default.svc:9876
  namesrvAddr.ips: 10.96.86.122:9876;10.96.86.123:9876
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: e28b8c790086904a
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
  name: two-slaves-async-client
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: 47cd7b76fb451e1f
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: namesrv
  name: two-slaves-async-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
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
      gantry.rs/cluster: two-slaves-async
      gantry.rs/component: namesrv
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: 8f7b171d13afe680
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: two-slaves-async-broker-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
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
          gantry.rs/cluster: two-slaves-async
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
      gantry.rs/cluster: two-slaves-async
      gantry.rs/component: broker
      gantry.rs/group: "0"
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: 4da44c8a981680be
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: two-slaves-async-broker-1
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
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
          gantry.rs/cluster: two-slaves-async
          gantry.rs/component: broker
          gantry.rs/group: "1"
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
      gantry.rs/cluster: two-slaves-async
      gantry.rs/component: broker
      gantry.rs/group: "1"
  policyTypes:
  - Ingress
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    gantry.rs/intent-hash: 440879b6c6d04f09
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: namesrv
  name: two-slaves-async-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      gantry.rs/cluster: two-slaves-async
      gantry.rs/component: namesrv
  unhealthyPodEvictionPolicy: IfHealthyBudget
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    gantry.rs/intent-hash: c1f526cff1d67cfd
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: broker
  name: two-slaves-async-broker
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      gantry.rs/cluster: two-slaves-async
      gantry.rs/component: broker
  unhealthyPodEvictionPolicy: IfHealthyBudget
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: 6f8763b7efc6a71d
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: namesrv
  name: two-slaves-async-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
spec:
  podManagementPolicy: Parallel
  replicas: 2
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      gantry.rs/cluster: two-slaves-async
      gantry.rs/component: namesrv
  serviceName: two-slaves-async-namesrv-hl
  template:
    metadata:
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
        gantry.rs/template-hash: d029a11e349cc5bd
      labels:
        app.kubernetes.io/component: namesrv
        app.kubernetes.io/instance: two-slaves-async
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: two-slaves-async
        gantry.rs/component: namesrv
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: two-slaves-async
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
      serviceAccountName: two-slaves-async
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: two-slaves-async
            gantry.rs/component: namesrv
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          name: two-slaves-async-namesrv-775533dc
        name: static
      - emptyDir: {}
        name: data
      - name: gantry-access
        secret:
          secretName: two-slaves-async-access
  updateStrategy:
    type: OnDelete
---
apiVersion: v1
data:
  two-slaves-async-broker-0-0.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=two-slaves-async
    brokerId=0
    brokerName=two-slaves-async-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  two-slaves-async-broker-0-1.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=two-slaves-async
    brokerId=1
    brokerName=two-slaves-async-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=two-slaves-async-broker-0-0.two-slaves-async-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  two-slaves-async-broker-0-2.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=two-slaves-async
    brokerId=2
    brokerName=two-slaves-async-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=two-slaves-async-broker-0-0.two-slaves-async-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  two-slaves-async-broker-0-3.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=two-slaves-async
    brokerId=3
    brokerName=two-slaves-async-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=two-slaves-async-broker-0-0.two-slaves-async-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  two-slaves-async-broker-0-4.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=two-slaves-async
    brokerId=4
    brokerName=two-slaves-async-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=two-slaves-async-broker-0-0.two-slaves-async-broker-hl.default.svc.cluster.local:10912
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
    gantry.rs/intent-hash: 4de3fae92a7ead6a
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: two-slaves-async-broker-0-93e4a7ad
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  two-slaves-async-broker-0-0.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.195.236
    brokerPermission=6
    brokerRole=ASYNC_MASTER
    cleanFileForciblyEnable=false
    configRevision=1893456000
    diskMaxUsedSpaceRatio=75
    diskSpaceCleanForciblyRatio=85
    diskSpaceWarningLevelRatio=90
    expectedSlaves=0
    fileReservedTime=72
    flushDiskType=ASYNC_FLUSH
    flushIntervalCommitLog=500
    haCatchUpBytesPerSecond=0
    haMaxTimeSlaveNotCatchup=15000
    inSyncReplicas=1
    listeners=internal=10.96.195.236:10911
    logLevel=info
    namesrvAddr=two-slaves-async-namesrv-0.two-slaves-async-namesrv-hl.default.svc.cluster.local:9876;two-slaves-async-namesrv-1.two-slaves-async-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
  two-slaves-async-broker-0-1.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.195.237
    brokerPermission=6
    brokerRole=SLAVE
    cleanFileForciblyEnable=false
    configRevision=1893456000
    diskMaxUsedSpaceRatio=75
    diskSpaceCleanForciblyRatio=85
    diskSpaceWarningLevelRatio=90
    fileReservedTime=72
    flushDiskType=ASYNC_FLUSH
    flushIntervalCommitLog=500
    haCatchUpBytesPerSecond=0
    haMaxTimeSlaveNotCatchup=15000
    inSyncReplicas=1
    listeners=internal=10.96.195.237:10911
    logLevel=info
    namesrvAddr=two-slaves-async-namesrv-0.two-slaves-async-namesrv-hl.default.svc.cluster.local:9876;two-slaves-async-namesrv-1.two-slaves-async-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: 49a5c517aa0efa95
    gantry.rs/name-servers-since: "2030-01-01T00:00:00Z"
    gantry.rs/permission-since: "2030-01-01T00:00:00Z"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: two-slaves-async-broker-0-live
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: 7eb802b990197ea2
    gantry.rs/requested: "{\"size\":\"100Gi\"}"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: two-slaves-async-broker-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
spec:
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  podManagementPolicy: Parallel
  replicas: 2
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      gantry.rs/cluster: two-slaves-async
      gantry.rs/component: broker
      gantry.rs/group: "0"
  serviceName: two-slaves-async-broker-hl
  template:
    metadata:
      annotations:
        gantry.rs/template-hash: fc6610fecfe33f80
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: two-slaves-async
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: two-slaves-async
        gantry.rs/component: broker
        gantry.rs/group: "0"
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: two-slaves-async
                  gantry.rs/component: broker
                  gantry.rs/group: "0"
              topologyKey: kubernetes.io/hostname
            weight: 100
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: two-slaves-async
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
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: two-slaves-async
      terminationGracePeriodSeconds: 120
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: two-slaves-async
            gantry.rs/component: broker
            gantry.rs/group: "0"
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: two-slaves-async
            gantry.rs/component: broker
            gantry.rs/group: "0"
        maxSkew: 1
        nodeTaintsPolicy: Honor
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - configMap:
          name: two-slaves-async-broker-0-93e4a7ad
        name: static
      - configMap:
          name: two-slaves-async-broker-0-live
        name: live
      - name: internal
        secret:
          items:
          - key: token
            path: token
          secretName: two-slaves-async-internal
      - name: gantry-access
        secret:
          secretName: two-slaves-async-access
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      annotations:
        gantry.rs/cluster-uid: 11111111-2222-3333-4444-555555555555
      labels:
        gantry.rs/cluster: two-slaves-async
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
apiVersion: v1
data:
  two-slaves-async-broker-1-0.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=two-slaves-async
    brokerId=0
    brokerName=two-slaves-async-broker-1
    drainTimeoutMillis=60000
    haListenPort=10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  two-slaves-async-broker-1-1.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=two-slaves-async
    brokerId=1
    brokerName=two-slaves-async-broker-1
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=two-slaves-async-broker-1-0.two-slaves-async-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  two-slaves-async-broker-1-2.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=two-slaves-async
    brokerId=2
    brokerName=two-slaves-async-broker-1
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=two-slaves-async-broker-1-0.two-slaves-async-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  two-slaves-async-broker-1-3.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=two-slaves-async
    brokerId=3
    brokerName=two-slaves-async-broker-1
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=two-slaves-async-broker-1-0.two-slaves-async-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  two-slaves-async-broker-1-4.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=two-slaves-async
    brokerId=4
    brokerName=two-slaves-async-broker-1
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=two-slaves-async-broker-1-0.two-slaves-async-broker-hl.default.svc.cluster.local:10912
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
    gantry.rs/intent-hash: 8a86aad684313bf1
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: two-slaves-async-broker-1-fbd36998
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  two-slaves-async-broker-1-0.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.199.197
    brokerPermission=6
    brokerRole=ASYNC_MASTER
    cleanFileForciblyEnable=false
    configRevision=1893456000
    diskMaxUsedSpaceRatio=75
    diskSpaceCleanForciblyRatio=85
    diskSpaceWarningLevelRatio=90
    expectedSlaves=0
    fileReservedTime=72
    flushDiskType=ASYNC_FLUSH
    flushIntervalCommitLog=500
    haCatchUpBytesPerSecond=0
    haMaxTimeSlaveNotCatchup=15000
    inSyncReplicas=1
    listeners=internal=10.96.199.197:10911
    logLevel=info
    namesrvAddr=two-slaves-async-namesrv-0.two-slaves-async-namesrv-hl.default.svc.cluster.local:9876;two-slaves-async-namesrv-1.two-slaves-async-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
  two-slaves-async-broker-1-1.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.199.198
    brokerPermission=6
    brokerRole=SLAVE
    cleanFileForciblyEnable=false
    configRevision=1893456000
    diskMaxUsedSpaceRatio=75
    diskSpaceCleanForciblyRatio=85
    diskSpaceWarningLevelRatio=90
    fileReservedTime=72
    flushDiskType=ASYNC_FLUSH
    flushIntervalCommitLog=500
    haCatchUpBytesPerSecond=0
    haMaxTimeSlaveNotCatchup=15000
    inSyncReplicas=1
    listeners=internal=10.96.199.198:10911
    logLevel=info
    namesrvAddr=two-slaves-async-namesrv-0.two-slaves-async-namesrv-hl.default.svc.cluster.local:9876;two-slaves-async-namesrv-1.two-slaves-async-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: e99fa491c96970ed
    gantry.rs/name-servers-since: "2030-01-01T00:00:00Z"
    gantry.rs/permission-since: "2030-01-01T00:00:00Z"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: two-slaves-async-broker-1-live
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: 77501ccb58354dc8
    gantry.rs/requested: "{\"size\":\"100Gi\"}"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: two-slaves-async-broker-1
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
spec:
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  podManagementPolicy: Parallel
  replicas: 2
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      gantry.rs/cluster: two-slaves-async
      gantry.rs/component: broker
      gantry.rs/group: "1"
  serviceName: two-slaves-async-broker-hl
  template:
    metadata:
      annotations:
        gantry.rs/template-hash: 6a12fc3e73173ce8
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: two-slaves-async
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: two-slaves-async
        gantry.rs/component: broker
        gantry.rs/group: "1"
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: two-slaves-async
                  gantry.rs/component: broker
                  gantry.rs/group: "1"
              topologyKey: kubernetes.io/hostname
            weight: 100
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: two-slaves-async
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
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: two-slaves-async
      terminationGracePeriodSeconds: 120
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: two-slaves-async
            gantry.rs/component: broker
            gantry.rs/group: "1"
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: two-slaves-async
            gantry.rs/component: broker
            gantry.rs/group: "1"
        maxSkew: 1
        nodeTaintsPolicy: Honor
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - configMap:
          name: two-slaves-async-broker-1-fbd36998
        name: static
      - configMap:
          name: two-slaves-async-broker-1-live
        name: live
      - name: internal
        secret:
          items:
          - key: token
            path: token
          secretName: two-slaves-async-internal
      - name: gantry-access
        secret:
          secretName: two-slaves-async-access
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      annotations:
        gantry.rs/cluster-uid: 11111111-2222-3333-4444-555555555555
      labels:
        gantry.rs/cluster: two-slaves-async
        gantry.rs/component: broker
        gantry.rs/group: "1"
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 100Gi
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/contents: "2048976000"
    gantry.rs/intent-hash: ed2352dc93166092
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
  name: two-slaves-async-ca
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/contents: "2048976000"
    gantry.rs/intent-hash: c32bf06ac350512f
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
  name: two-slaves-async-members-ca
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/contents: "{\"delivered\":0,\"innerUser\":null,\"member\":{\"issuer\":\"\",\"names\":[\"members.gantry.internal\"],\"trusted\":\"\",\"trustsFormer\":false,\"until\":1901232000,\"validityS\":7776000,\"version\":\"2048976000\"},\"posture\":{\"acl\":\"Enforce\",\"clientAuth\":\"None\",\"defaultPolicy\":\"Deny\",\"internal\":\"Required\",\"listeners\":{\"internal\":\"Permissive\"}},\"revision\":1893456000,\"server\":{\"issuer\":\"\",\"names\":[\"*.two-slaves-async-broker-hl.default.svc.cluster.local\",\"*.two-slaves-async-controller-hl.default.svc.cluster.local\",\"*.two-slaves-async-namesrv-hl.default.svc.cluster.local\",\"10.96.184.99\",\"10.96.195.236\",\"10.96.195.237\",\"10.96.199.197\",\"10.96.199.198\",\"10.96.86.122\",\"10.96.86.123\",\"127.0.0.1\",\"localhost\",\"two-slaves-async-namesrv\",\"two-slaves-async-namesrv-0\",\"two-slaves-async-namesrv-0.default\",\"two-slaves-async-namesrv-0.default.svc\",\"two-slaves-async-namesrv-0.default.svc.cluster.local\",\"two-slaves-async-namesrv-1\",\"two-slaves-async-namesrv-1.default\",\"two-slaves-async-namesrv-1.default.svc\",\"two-slaves-async-namesrv-1.default.svc.cluster.local\",\"two-slaves-async-namesrv.default\",\"two-slaves-async-namesrv.default.svc\",\"two-slaves-async-namesrv.default.svc.cluster.local\"],\"trusted\":\"\",\"trustsFormer\":false,\"until\":1901232000,\"validityS\":7776000,\"version\":\"2048976000\"},\"superUser\":null,\"switching\":false}"
    gantry.rs/intent-hash: d93f8e1abd1775cc
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
  name: two-slaves-async-access
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/intent-hash: 9a4a8bfd97fe802e
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
  name: two-slaves-async-admin
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/intent-hash: 8b1b9abf415ee924
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: two-slaves-async
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-slaves-async
  name: two-slaves-async-app
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-slaves-async
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
