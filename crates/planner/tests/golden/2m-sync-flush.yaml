apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  annotations:
    gantry.rs/intent-hash: 20e91f7a04e7931c
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
  name: two-sync
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/intent-hash: 03f8c43b6eae4c03
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
  name: two-sync-internal
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: bdf7de154d76808a
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
    gantry.rs/component: namesrv
  name: two-sync-namesrv-hl
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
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
    gantry.rs/cluster: two-sync
    gantry.rs/component: namesrv
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 8675680ce1e2039f
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
    gantry.rs/component: namesrv
  name: two-sync-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: two-sync
    gantry.rs/component: namesrv
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 2448fda336b85737
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
    gantry.rs/component: namesrv
  name: two-sync-namesrv-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: two-sync
    statefulset.kubernetes.io/pod-name: two-sync-namesrv-0
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 90e108646d37107b
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
    gantry.rs/component: namesrv
  name: two-sync-namesrv-1
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: two-sync
    statefulset.kubernetes.io/pod-name: two-sync-namesrv-1
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: e2e2cb500b73bfbd
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
    gantry.rs/component: broker
  name: two-sync-broker-hl
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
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
    gantry.rs/cluster: two-sync
    gantry.rs/component: broker
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: fa5f6c06a7088d56
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: two-sync-broker-0-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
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
    gantry.rs/cluster: two-sync
    statefulset.kubernetes.io/pod-name: two-sync-broker-0-0
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 3135e93431d363f9
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: two-sync-broker-1-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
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
    gantry.rs/cluster: two-sync
    statefulset.kubernetes.io/pod-name: two-sync-broker-1-0
  type: ClusterIP
---
apiVersion: v1
data:
  two-sync-namesrv-0.properties: |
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
    warmUpPeers=two-sync-namesrv.default.svc.cluster.local:9876
  two-sync-namesrv-1.properties: |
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
    warmUpPeers=two-sync-namesrv.default.svc.cluster.local:9876
  two-sync-namesrv-2.properties: |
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
    warmUpPeers=two-sync-namesrv.default.svc.cluster.local:9876
  two-sync-namesrv-3.properties: |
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
    warmUpPeers=two-sync-namesrv.default.svc.cluster.local:9876
  two-sync-namesrv-4.properties: |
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
    warmUpPeers=two-sync-namesrv.default.svc.cluster.local:9876
  two-sync-namesrv-5.properties: |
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
    warmUpPeers=two-sync-namesrv.default.svc.cluster.local:9876
  two-sync-namesrv-6.properties: |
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
    warmUpPeers=two-sync-namesrv.default.svc.cluster.local:9876
  two-sync-namesrv-7.properties: |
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
    warmUpPeers=two-sync-namesrv.default.svc.cluster.local:9876
  two-sync-namesrv-8.properties: |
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
    warmUpPeers=two-sync-namesrv.default.svc.cluster.local:9876
immutable: true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: 5449444afd17f9eb
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
    gantry.rs/component: namesrv
  name: two-sync-namesrv-e1549266
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  clusterName: two-sync
  namesrvAddr: two-sync-namesrv-0.default.svc:9876;two-sync-namesrv-1.default.svc:9876
  namesrvAddr.ips: 10.96.24.246:9876;10.96.24.247:9876
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: 656440b7e18a0714
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
  name: two-sync-client
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: aac60a87f4c125c2
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
    gantry.rs/component: namesrv
  name: two-sync-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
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
      gantry.rs/cluster: two-sync
      gantry.rs/component: namesrv
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: b8ee942e072b1fb8
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: two-sync-broker-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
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
          gantry.rs/cluster: two-sync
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
      gantry.rs/cluster: two-sync
      gantry.rs/component: broker
      gantry.rs/group: "0"
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: fbcc7bfbc2e19d58
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: two-sync-broker-1
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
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
          gantry.rs/cluster: two-sync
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
      gantry.rs/cluster: two-sync
      gantry.rs/component: broker
      gantry.rs/group: "1"
  policyTypes:
  - Ingress
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    gantry.rs/intent-hash: b667464a132ed9f0
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
    gantry.rs/component: namesrv
  name: two-sync-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      gantry.rs/cluster: two-sync
      gantry.rs/component: namesrv
  unhealthyPodEvictionPolicy: IfHealthyBudget
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    gantry.rs/intent-hash: 50e2720da01497f0
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
    gantry.rs/component: broker
  name: two-sync-broker
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      gantry.rs/cluster: two-sync
      gantry.rs/component: broker
  unhealthyPodEvictionPolicy: IfHealthyBudget
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: b3096c0a06be10a6
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
    gantry.rs/component: namesrv
  name: two-sync-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
spec:
  podManagementPolicy: Parallel
  replicas: 2
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      gantry.rs/cluster: two-sync
      gantry.rs/component: namesrv
  serviceName: two-sync-namesrv-hl
  template:
    metadata:
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
        gantry.rs/template-hash: de7c29725aed7e9d
      labels:
        app.kubernetes.io/component: namesrv
        app.kubernetes.io/instance: two-sync
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: two-sync
        gantry.rs/component: namesrv
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: two-sync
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
      serviceAccountName: two-sync
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: two-sync
            gantry.rs/component: namesrv
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          name: two-sync-namesrv-e1549266
        name: static
      - emptyDir: {}
        name: data
      - name: gantry-access
        secret:
          secretName: two-sync-access
  updateStrategy:
    type: OnDelete
---
apiVersion: v1
data:
  two-sync-broker-0-0.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=two-sync
    brokerId=0
    brokerName=two-sync-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  two-sync-broker-0-1.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=two-sync
    brokerId=1
    brokerName=two-sync-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=two-sync-broker-0-0.two-sync-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  two-sync-broker-0-2.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=two-sync
    brokerId=2
    brokerName=two-sync-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=two-sync-broker-0-0.two-sync-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  two-sync-broker-0-3.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=two-sync
    brokerId=3
    brokerName=two-sync-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=two-sync-broker-0-0.two-sync-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  two-sync-broker-0-4.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=two-sync
    brokerId=4
    brokerName=two-sync-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=two-sync-broker-0-0.two-sync-broker-hl.default.svc.cluster.local:10912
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
    gantry.rs/intent-hash: 78a39b0fa76b9a8a
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: two-sync-broker-0-a982a96d
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  two-sync-broker-0-0.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.209.80
    brokerPermission=6
    brokerRole=ASYNC_MASTER
    cleanFileForciblyEnable=false
    configRevision=1893456000
    diskMaxUsedSpaceRatio=70
    diskSpaceCleanForciblyRatio=80
    diskSpaceWarningLevelRatio=85
    expectedSlaves=0
    fileReservedTime=168
    flushDiskType=SYNC_FLUSH
    flushIntervalCommitLog=500
    haCatchUpBytesPerSecond=0
    haMaxTimeSlaveNotCatchup=15000
    inSyncReplicas=1
    listeners=internal=10.96.209.80:10911
    logLevel=info
    namesrvAddr=two-sync-namesrv-0.two-sync-namesrv-hl.default.svc.cluster.local:9876;two-sync-namesrv-1.two-sync-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: 2dd11de7f06efa83
    gantry.rs/name-servers-since: "2030-01-01T00:00:00Z"
    gantry.rs/permission-since: "2030-01-01T00:00:00Z"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: two-sync-broker-0-live
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: 5834a5c78cdc380c
    gantry.rs/requested: "{\"size\":\"100Gi\"}"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: two-sync-broker-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
spec:
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  podManagementPolicy: Parallel
  replicas: 1
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      gantry.rs/cluster: two-sync
      gantry.rs/component: broker
      gantry.rs/group: "0"
  serviceName: two-sync-broker-hl
  template:
    metadata:
      annotations:
        gantry.rs/template-hash: e670c992d28ab10a
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: two-sync
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: two-sync
        gantry.rs/component: broker
        gantry.rs/group: "0"
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: two-sync
                  gantry.rs/component: broker
                  gantry.rs/group: "0"
              topologyKey: kubernetes.io/hostname
            weight: 100
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: two-sync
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
      serviceAccountName: two-sync
      terminationGracePeriodSeconds: 120
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: two-sync
            gantry.rs/component: broker
            gantry.rs/group: "0"
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: two-sync
            gantry.rs/component: broker
            gantry.rs/group: "0"
        maxSkew: 1
        nodeTaintsPolicy: Honor
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - configMap:
          name: two-sync-broker-0-a982a96d
        name: static
      - configMap:
          name: two-sync-broker-0-live
        name: live
      - name: internal
        secret:
          items:
          - key: token
            path: token
          secretName: two-sync-internal
      - name: gantry-access
        secret:
          secretName: two-sync-access
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      annotations:
        gantry.rs/cluster-uid: 11111111-2222-3333-4444-555555555555
      labels:
        gantry.rs/cluster: two-sync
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
  two-sync-broker-1-0.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=two-sync
    brokerId=0
    brokerName=two-sync-broker-1
    drainTimeoutMillis=60000
    haListenPort=10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  two-sync-broker-1-1.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=two-sync
    brokerId=1
    brokerName=two-sync-broker-1
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=two-sync-broker-1-0.two-sync-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  two-sync-broker-1-2.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=two-sync
    brokerId=2
    brokerName=two-sync-broker-1
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=two-sync-broker-1-0.two-sync-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  two-sync-broker-1-3.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=two-sync
    brokerId=3
    brokerName=two-sync-broker-1
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=two-sync-broker-1-0.two-sync-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  two-sync-broker-1-4.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=two-sync
    brokerId=4
    brokerName=two-sync-broker-1
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=two-sync-broker-1-0.two-sync-broker-hl.default.svc.cluster.local:10912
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
    gantry.rs/intent-hash: 92d65859d624806d
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: two-sync-broker-1-88f9d749
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  two-sync-broker-1-0.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.213.41
    brokerPermission=6
    brokerRole=ASYNC_MASTER
    cleanFileForciblyEnable=false
    configRevision=1893456000
    diskMaxUsedSpaceRatio=70
    diskSpaceCleanForciblyRatio=80
    diskSpaceWarningLevelRatio=85
    expectedSlaves=0
    fileReservedTime=168
    flushDiskType=SYNC_FLUSH
    flushIntervalCommitLog=500
    haCatchUpBytesPerSecond=0
    haMaxTimeSlaveNotCatchup=15000
    inSyncReplicas=1
    listeners=internal=10.96.213.41:10911
    logLevel=info
    namesrvAddr=two-sync-namesrv-0.two-sync-namesrv-hl.default.svc.cluster.local:9876;two-sync-namesrv-1.two-sync-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: e1d56a01700f0faa
    gantry.rs/name-servers-since: "2030-01-01T00:00:00Z"
    gantry.rs/permission-since: "2030-01-01T00:00:00Z"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: two-sync-broker-1-live
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: 0278e73b1e0dd711
    gantry.rs/requested: "{\"size\":\"100Gi\"}"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: two-sync-broker-1
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
spec:
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  podManagementPolicy: Parallel
  replicas: 1
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      gantry.rs/cluster: two-sync
      gantry.rs/component: broker
      gantry.rs/group: "1"
  serviceName: two-sync-broker-hl
  template:
    metadata:
      annotations:
        gantry.rs/template-hash: ef0492b4d8d0cc1a
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: two-sync
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: two-sync
        gantry.rs/component: broker
        gantry.rs/group: "1"
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: two-sync
                  gantry.rs/component: broker
                  gantry.rs/group: "1"
              topologyKey: kubernetes.io/hostname
            weight: 100
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: two-sync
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
      serviceAccountName: two-sync
      terminationGracePeriodSeconds: 120
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: two-sync
            gantry.rs/component: broker
            gantry.rs/group: "1"
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: two-sync
            gantry.rs/component: broker
            gantry.rs/group: "1"
        maxSkew: 1
        nodeTaintsPolicy: Honor
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - configMap:
          name: two-sync-broker-1-88f9d749
        name: static
      - configMap:
          name: two-sync-broker-1-live
        name: live
      - name: internal
        secret:
          items:
          - key: token
            path: token
          secretName: two-sync-internal
      - name: gantry-access
        secret:
          secretName: two-sync-access
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      annotations:
        gantry.rs/cluster-uid: 11111111-2222-3333-4444-555555555555
      labels:
        gantry.rs/cluster: two-sync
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
    gantry.rs/intent-hash: 25bfe705cd1ce831
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
  name: two-sync-ca
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/contents: "2048976000"
    gantry.rs/intent-hash: 5d682cecd0f561bb
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
  name: two-sync-members-ca
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/contents: "{\"delivered\":0,\"innerUser\":null,\"member\":{\"issuer\":\"\",\"names\":[\"members.gantry.internal\"],\"trusted\":\"\",\"trustsFormer\":false,\"until\":1901232000,\"validityS\":7776000,\"version\":\"2048976000\"},\"posture\":{\"acl\":\"Enforce\",\"clientAuth\":\"None\",\"defaultPolicy\":\"Deny\",\"internal\":\"Required\",\"listeners\":{\"internal\":\"Permissive\"}},\"revision\":1893456000,\"server\":{\"issuer\":\"\",\"names\":[\"*.two-sync-broker-hl.default.svc.cluster.local\",\"*.two-sync-controller-hl.default.svc.cluster.local\",\"*.two-sync-namesrv-hl.default.svc.cluster.local\",\"10.96.184.83\",\"10.96.209.80\",\"10.96.213.41\",\"10.96.24.246\",\"10.96.24.247\",\"127.0.0.1\",\"localhost\",\"two-sync-namesrv\",\"two-sync-namesrv-0\",\"two-sync-namesrv-0.default\",\"two-sync-namesrv-0.default.svc\",\"two-sync-namesrv-0.default.svc.cluster.local\",\"two-sync-namesrv-1\",\"two-sync-namesrv-1.default\",\"two-sync-namesrv-1.default.svc\",\"two-sync-namesrv-1.default.svc.cluster.local\",\"two-sync-namesrv.default\",\"two-sync-namesrv.default.svc\",\"two-sync-namesrv.default.svc.cluster.local\"],\"trusted\":\"\",\"trustsFormer\":false,\"until\":1901232000,\"validityS\":7776000,\"version\":\"2048976000\"},\"superUser\":null,\"switching\":false}"
    gantry.rs/intent-hash: 3c15bd48a38340e0
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
  name: two-sync-access
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/intent-hash: e0dd2f49fb2a2e66
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
  name: two-sync-admin
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/intent-hash: 3c40740db72a93ec
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: two-sync
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: two-sync
  name: two-sync-app
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: two-sync
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
