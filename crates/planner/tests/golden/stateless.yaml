apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  annotations:
    gantry.rs/intent-hash: a882cbcf93ef3374
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
  name: mq
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/intent-hash: 84caec39b44df1c7
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
  name: mq-internal
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 84f9f3d9d2f397d4
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: namesrv
  name: mq-namesrv-hl
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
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
    gantry.rs/cluster: mq
    gantry.rs/component: namesrv
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: ed5a075c50653d79
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: namesrv
  name: mq-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: mq
    gantry.rs/component: namesrv
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: f951ae24558bce8b
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: namesrv
  name: mq-namesrv-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: mq
    statefulset.kubernetes.io/pod-name: mq-namesrv-0
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 2c676688cded8e2f
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: broker
  name: mq-broker-hl
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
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
    gantry.rs/cluster: mq
    gantry.rs/component: broker
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 0b4242b7d38a1dc6
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: mq-broker-0-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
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
    gantry.rs/cluster: mq
    statefulset.kubernetes.io/pod-name: mq-broker-0-0
  type: ClusterIP
---
apiVersion: v1
data:
  mq-namesrv-0.properties: |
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
    warmUpPeers=mq-namesrv.default.svc.cluster.local:9876
  mq-namesrv-1.properties: |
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
    warmUpPeers=mq-namesrv.default.svc.cluster.local:9876
  mq-namesrv-2.properties: |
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
    warmUpPeers=mq-namesrv.default.svc.cluster.local:9876
  mq-namesrv-3.properties: |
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
    warmUpPeers=mq-namesrv.default.svc.cluster.local:9876
  mq-namesrv-4.properties: |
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
    warmUpPeers=mq-namesrv.default.svc.cluster.local:9876
  mq-namesrv-5.properties: |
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
    warmUpPeers=mq-namesrv.default.svc.cluster.local:9876
  mq-namesrv-6.properties: |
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
    warmUpPeers=mq-namesrv.default.svc.cluster.local:9876
  mq-namesrv-7.properties: |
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
    warmUpPeers=mq-namesrv.default.svc.cluster.local:9876
  mq-namesrv-8.properties: |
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
    warmUpPeers=mq-namesrv.default.svc.cluster.local:9876
immutable: true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: bfd426d257a35637
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: namesrv
  name: mq-namesrv-d4221b2e
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  amqp: mq-gateway.default.svc:5672
  clusterName: mq
  endpoints: mq-proxy.default.svc:8081
  mqtt: mq-gateway.default.svc:1883
  namesrvAddr: mq-namesrv-0.default.svc:9876
  namesrvAddr.ips: 10.96.177.52:9876
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: 54b33654c76f6d6d
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
  name: mq-client
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: d7c24add154ce9fd
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: namesrv
  name: mq-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ingress:
  - from:
    - podSelector:
        matchLabels:
          app: shop
    - podSelector:
        matchLabels:
          gantry.rs/cluster: mq
          gantry.rs/component: broker
    - podSelector:
        matchLabels:
          gantry.rs/cluster: mq
          gantry.rs/component: namesrv
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: gantry-system
      podSelector:
        matchLabels:
          app.kubernetes.io/name: gantry-operator
    - podSelector:
        matchLabels:
          gantry.rs/cluster: mq
          gantry.rs/component: proxy
    - podSelector:
        matchLabels:
          gantry.rs/cluster: mq
          gantry.rs/component: gateway
    - podSelector:
        matchLabels:
          gantry.rs/cluster: mq
          gantry.rs/component: console
    ports:
    - port: 9876
      protocol: TCP
  - ports:
    - port: 5557
      protocol: TCP
  podSelector:
    matchLabels:
      gantry.rs/cluster: mq
      gantry.rs/component: namesrv
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: 272908fe68f2d375
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: mq-broker-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ingress:
  - from:
    - podSelector:
        matchLabels:
          app: shop
    - podSelector:
        matchLabels:
          gantry.rs/cluster: mq
          gantry.rs/component: broker
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: gantry-system
      podSelector:
        matchLabels:
          app.kubernetes.io/name: gantry-operator
    - podSelector:
        matchLabels:
          gantry.rs/cluster: mq
          gantry.rs/component: proxy
    - podSelector:
        matchLabels:
          gantry.rs/cluster: mq
          gantry.rs/component: gateway
    - podSelector:
        matchLabels:
          gantry.rs/cluster: mq
          gantry.rs/component: console
    ports:
    - port: 10911
      protocol: TCP
    - port: 10909
      protocol: TCP
    - port: 10910
      protocol: TCP
  - from:
    - podSelector:
        matchLabels:
          gantry.rs/cluster: mq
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
      gantry.rs/cluster: mq
      gantry.rs/component: broker
      gantry.rs/group: "0"
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: 9e5557de0c659cda
  labels:
    app.kubernetes.io/component: proxy
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: proxy
  name: mq-proxy
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ingress:
  - from:
    - podSelector:
        matchLabels:
          app: shop
    ports:
    - port: 8081
      protocol: TCP
    - port: 8080
      protocol: TCP
  - ports:
    - port: 5557
      protocol: TCP
  podSelector:
    matchLabels:
      gantry.rs/cluster: mq
      gantry.rs/component: proxy
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: 1509159cb748e036
  labels:
    app.kubernetes.io/component: gateway
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: gateway
  name: mq-gateway
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ingress:
  - from:
    - ipBlock:
        cidr: 10.8.0.0/16
    ports:
    - port: 1883
      protocol: TCP
    - port: 8883
      protocol: TCP
    - port: 5672
      protocol: TCP
    - port: 5671
      protocol: TCP
  - ports:
    - port: 5557
      protocol: TCP
  podSelector:
    matchLabels:
      gantry.rs/cluster: mq
      gantry.rs/component: gateway
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: 70fef9b8ab966275
  labels:
    app.kubernetes.io/component: console
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: console
  name: mq-console
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ingress:
  - from:
    - podSelector:
        matchLabels:
          app: shop
    ports:
    - port: 9875
      protocol: TCP
  - ports:
    - port: 5557
      protocol: TCP
  podSelector:
    matchLabels:
      gantry.rs/cluster: mq
      gantry.rs/component: console
  policyTypes:
  - Ingress
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: 02956431b1b8f434
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: namesrv
  name: mq-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
spec:
  podManagementPolicy: Parallel
  replicas: 1
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      gantry.rs/cluster: mq
      gantry.rs/component: namesrv
  serviceName: mq-namesrv-hl
  template:
    metadata:
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
        gantry.rs/template-hash: f5be45152f8e4e49
      labels:
        app.kubernetes.io/component: namesrv
        app.kubernetes.io/instance: mq
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: mq
        gantry.rs/component: namesrv
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: mq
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
      serviceAccountName: mq
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: mq
            gantry.rs/component: namesrv
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          name: mq-namesrv-d4221b2e
        name: static
      - emptyDir: {}
        name: data
      - name: gantry-access
        secret:
          secretName: mq-access
  updateStrategy:
    type: OnDelete
---
apiVersion: v1
data:
  mq-broker-0-0.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=mq
    brokerId=0
    brokerName=mq-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  mq-broker-0-1.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=mq
    brokerId=1
    brokerName=mq-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=mq-broker-0-0.mq-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  mq-broker-0-2.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=mq
    brokerId=2
    brokerName=mq-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=mq-broker-0-0.mq-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  mq-broker-0-3.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=mq
    brokerId=3
    brokerName=mq-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=mq-broker-0-0.mq-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  mq-broker-0-4.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=mq
    brokerId=4
    brokerName=mq-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=mq-broker-0-0.mq-broker-hl.default.svc.cluster.local:10912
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
    gantry.rs/intent-hash: fd2fd951b134ee85
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: mq-broker-0-6a431f73
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  mq-broker-0-0.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.128.66
    brokerPermission=6
    brokerRole=ASYNC_MASTER
    cleanFileForciblyEnable=false
    configRevision=1893456000
    diskMaxUsedSpaceRatio=75
    diskSpaceCleanForciblyRatio=85
    diskSpaceWarningLevelRatio=90
    expectedSlaves=0
    fileReservedTime=72
    flushDiskType=SYNC_FLUSH
    flushIntervalCommitLog=500
    haCatchUpBytesPerSecond=0
    haMaxTimeSlaveNotCatchup=15000
    inSyncReplicas=1
    listeners=internal=10.96.128.66:10911
    logLevel=info
    namesrvAddr=mq-namesrv-0.mq-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: de64c93a8b767643
    gantry.rs/name-servers-since: "2030-01-01T00:00:00Z"
    gantry.rs/permission-since: "2030-01-01T00:00:00Z"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: mq-broker-0-live
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: b3efa415184de48b
    gantry.rs/requested: "{\"size\":\"10Gi\"}"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: mq-broker-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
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
      gantry.rs/cluster: mq
      gantry.rs/component: broker
      gantry.rs/group: "0"
  serviceName: mq-broker-hl
  template:
    metadata:
      annotations:
        gantry.rs/template-hash: bf9251e7ee294833
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: mq
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: mq
        gantry.rs/component: broker
        gantry.rs/group: "0"
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: mq
                  gantry.rs/component: broker
                  gantry.rs/group: "0"
              topologyKey: kubernetes.io/hostname
            weight: 100
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: mq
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
      serviceAccountName: mq
      terminationGracePeriodSeconds: 120
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: mq
            gantry.rs/component: broker
            gantry.rs/group: "0"
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: mq
            gantry.rs/component: broker
            gantry.rs/group: "0"
        maxSkew: 1
        nodeTaintsPolicy: Honor
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - configMap:
          name: mq-broker-0-6a431f73
        name: static
      - configMap:
          name: mq-broker-0-live
        name: live
      - name: internal
        secret:
          items:
          - key: token
            path: token
          secretName: mq-internal
      - name: gantry-access
        secret:
          secretName: mq-access
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      annotations:
        gantry.rs/cluster-uid: 11111111-2222-3333-4444-555555555555
      labels:
        gantry.rs/cluster: mq
        gantry.rs/component: broker
        gantry.rs/group: "0"
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 10Gi
---
apiVersion: v1
data:
  proxy.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=8081
    logFormat=json
    logLevel=info
    namesrvAddr=mq-namesrv-0.default.svc:9876
    remotingAccessAddr=mq-remoting.default.svc:8080
    remotingListenPort=8080
    remotingPortForward=true
    shutdownDelayMillis=5000
    shutdownTimeoutMillis=30000
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-proxy.properties
immutable: true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: 3514a7689a8135b5
  labels:
    app.kubernetes.io/component: proxy
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: proxy
  name: mq-proxy-d3f7ea38
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 96aaca30ba476726
  labels:
    app.kubernetes.io/component: proxy
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: proxy
  name: mq-proxy
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: tcp-grpc
    port: 8081
    protocol: TCP
    targetPort: 8081
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: mq
    gantry.rs/component: proxy
  type: LoadBalancer
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    gantry.rs/intent-hash: 7dcf151104c83b4a
  labels:
    app.kubernetes.io/component: proxy
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: proxy
  name: mq-proxy
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      gantry.rs/cluster: mq
      gantry.rs/component: proxy
  unhealthyPodEvictionPolicy: AlwaysAllow
---
apiVersion: apps/v1
kind: Deployment
metadata:
  annotations:
    gantry.rs/intent-hash: 25967c44e86c11b9
  labels:
    app.kubernetes.io/component: proxy
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: proxy
  name: mq-proxy
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
spec:
  replicas: 2
  revisionHistoryLimit: 2
  selector:
    matchLabels:
      gantry.rs/cluster: mq
      gantry.rs/component: proxy
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
    type: RollingUpdate
  template:
    metadata:
      annotations:
        gantry.rs/template-hash: 5c5fec17102894bb
      labels:
        app.kubernetes.io/component: proxy
        app.kubernetes.io/instance: mq
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: mq
        gantry.rs/component: proxy
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: mq
                  gantry.rs/component: proxy
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - run
        - --config=/etc/gantry/static/proxy.properties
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
        image: gantry-proxy:1.0.0
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 3
          httpGet:
            path: /livez
            port: health
            scheme: HTTP
          periodSeconds: 10
          timeoutSeconds: 1
        name: proxy
        ports:
        - containerPort: 8081
          name: tcp-grpc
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
            cpu: 500m
            memory: 128Mi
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
      serviceAccountName: mq
      terminationGracePeriodSeconds: 45
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: mq
            gantry.rs/component: proxy
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          name: mq-proxy-d3f7ea38
        name: static
      - name: gantry-access
        secret:
          secretName: mq-access
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  annotations:
    gantry.rs/intent-hash: 1546afdad5d0d11d
  labels:
    app.kubernetes.io/component: proxy
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: proxy
  name: mq-proxy
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
spec:
  maxReplicas: 8
  metrics:
  - resource:
      name: cpu
      target:
        averageUtilization: 70
        type: Utilization
    type: Resource
  minReplicas: 2
  scaleTargetRef:
    apiVersion: apps/v1
    kind: Deployment
    name: mq-proxy
---
apiVersion: v1
data:
  gateway.properties: |
    aclFile=/etc/gantry/access/acl.properties
    allowPlainPasswords=true
    amqpPort=5672
    amqpTlsPort=5671
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    logFormat=json
    logLevel=info
    mqttHomeGroup=mq-broker-0
    mqttPort=1883
    mqttTlsPort=8883
    namesrvAddr=mq-namesrv-0.default.svc:9876
    shutdownDelayMillis=5000
    shutdownTimeoutMillis=30000
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-proxy.properties
immutable: true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: b9e704c62fb789a7
  labels:
    app.kubernetes.io/component: gateway
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: gateway
  name: mq-gateway-b43482ec
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 688514cede2964b9
  labels:
    app.kubernetes.io/component: gateway
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: gateway
  name: mq-gateway
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: tcp-mqtt
    port: 1883
    protocol: TCP
    targetPort: 1883
  - name: tls-mqtt
    port: 8883
    protocol: TCP
    targetPort: 8883
  - name: tcp-amqp
    port: 5672
    protocol: TCP
    targetPort: 5672
  - name: tls-amqp
    port: 5671
    protocol: TCP
    targetPort: 5671
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: mq
    gantry.rs/component: gateway
  type: ClusterIP
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    gantry.rs/intent-hash: c4c304929a115ad3
  labels:
    app.kubernetes.io/component: gateway
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: gateway
  name: mq-gateway
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      gantry.rs/cluster: mq
      gantry.rs/component: gateway
  unhealthyPodEvictionPolicy: AlwaysAllow
---
apiVersion: apps/v1
kind: Deployment
metadata:
  annotations:
    gantry.rs/intent-hash: 0441c5b5219c1c04
  labels:
    app.kubernetes.io/component: gateway
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: gateway
  name: mq-gateway
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
spec:
  replicas: 2
  revisionHistoryLimit: 2
  selector:
    matchLabels:
      gantry.rs/cluster: mq
      gantry.rs/component: gateway
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
    type: RollingUpdate
  template:
    metadata:
      annotations:
        gantry.rs/template-hash: 90cd42c4e831f3fb
      labels:
        app.kubernetes.io/component: gateway
        app.kubernetes.io/instance: mq
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: mq
        gantry.rs/component: gateway
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: mq
                  gantry.rs/component: gateway
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - run
        - --config=/etc/gantry/static/gateway.properties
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
        image: gantry-gateway:1.0.0
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 3
          httpGet:
            path: /livez
            port: health
            scheme: HTTP
          periodSeconds: 10
          timeoutSeconds: 1
        name: gateway
        ports:
        - containerPort: 1883
          name: tcp-mqtt
          protocol: TCP
        - containerPort: 8883
          name: tls-mqtt
          protocol: TCP
        - containerPort: 5672
          name: tcp-amqp
          protocol: TCP
        - containerPort: 5671
          name: tls-amqp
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
            cpu: 100m
            memory: 128Mi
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
      serviceAccountName: mq
      terminationGracePeriodSeconds: 45
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: mq
            gantry.rs/component: gateway
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          name: mq-gateway-b43482ec
        name: static
      - name: gantry-access
        secret:
          secretName: mq-access
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 28b232b16dda1ea0
  labels:
    app.kubernetes.io/component: console
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: console
  name: mq-console
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: http
    port: 9875
    protocol: TCP
    targetPort: 9875
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: mq
    gantry.rs/component: console
  type: ClusterIP
---
apiVersion: apps/v1
kind: Deployment
metadata:
  annotations:
    gantry.rs/intent-hash: cd91f5bfdfce3bbf
  labels:
    app.kubernetes.io/component: console
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: console
  name: mq-console
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
spec:
  replicas: 1
  revisionHistoryLimit: 2
  selector:
    matchLabels:
      gantry.rs/cluster: mq
      gantry.rs/component: console
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
    type: RollingUpdate
  template:
    metadata:
      annotations:
        gantry.rs/template-hash: bdb60d22d0c06ded
      labels:
        app.kubernetes.io/component: console
        app.kubernetes.io/instance: mq
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: mq
        gantry.rs/component: console
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: mq
                  gantry.rs/component: console
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: true
      containers:
      - args:
        - console
        - -n
        - mq-namesrv-0.default.svc:9876
        - --listen=0.0.0.0:9875
        - --owners-file=/etc/gantry/documents/owners.json
        - --member-tls=/etc/gantry/access/tls-proxy.properties
        - --host=mq-console.default
        - --host=mq-console.default.svc
        - --host=mq-console.default.svc.cluster.local
        - --host=mq-console
        - --host=mq.example.com
        - --kubernetes=default/mq
        - --login=users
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
        image: gantry:1.0.0
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 3
          httpGet:
            path: /healthz
            port: http
            scheme: HTTP
          periodSeconds: 10
          timeoutSeconds: 1
        name: console
        ports:
        - containerPort: 9875
          name: http
          protocol: TCP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /healthz
            port: http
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
            path: /healthz
            port: http
            scheme: HTTP
          periodSeconds: 2
          timeoutSeconds: 1
        volumeMounts:
        - mountPath: /etc/gantry/documents
          name: documents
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
      serviceAccountName: gantry-console
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: mq
            gantry.rs/component: console
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          name: mq-documents
          optional: true
        name: documents
      - name: gantry-access
        secret:
          items:
          - key: tls-proxy.properties
            path: tls-proxy.properties
          - key: member.crt
            path: member.crt
          - key: member.key
            path: member.key
          - key: member-ca.crt
            path: member-ca.crt
          optional: true
          secretName: mq-access
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: fe142901cf667924
  labels:
    app.kubernetes.io/component: proxy
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
    gantry.rs/component: proxy
  name: mq-remoting
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: tcp-remoting
    port: 8080
    protocol: TCP
    targetPort: 8080
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: mq
    gantry.rs/component: proxy
  type: ClusterIP
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  annotations:
    gantry.rs/intent-hash: 03077ed4e7d8cf4a
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
  name: mq
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
spec:
  groups:
  - name: gantry
    rules:
    - alert: GantryMemberNotReady
      annotations:
        description: "`gantry explain mq` says why the pod does not run. A pod on a lost node restarts when the node returns, or when you delete the node from Kubernetes."
        runbook: docs/troubleshooting.md#membernotready
        runbook_url: docs/troubleshooting.md#membernotready
        summary: "{{ $labels.pod }} is not ready; see kubectl gantry explain"
      expr: >-
        kube_pod_status_ready{namespace="default",pod=~"mq-namesrv-[0-9]+|mq-broker-[0-9]+-[0-9]+",condition="true"} == 0
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: mq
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
        gantry_broker_writes_refused{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+"} == 1
      for: 1m
      labels:
        namespace: default
        rocketmq_cluster: mq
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
        max_over_time(gantry_broker_disk_used_percent{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+"}[15m]) >= 85
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: warning
    - alert: GantrySlaveOutOfSync
      annotations:
        description: "Wait: the slave catches up automatically, and `gantry status mq` shows its lag. If the lag does not fall, its disk or network is slower than the producers, or `brokers.replication.catchUpBytesPerSecond` is too low."
        runbook: docs/troubleshooting.md#replicaoutofsync
        runbook_url: docs/troubleshooting.md#replicaoutofsync
        summary: "{{ $labels.pod }} does not have all of its master's messages; see kubectl gantry status"
      expr: >-
        gantry_broker_slave_connected{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+"} == 0 or gantry_broker_slave_lag_seconds{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+"} > 60
      for: 15m
      labels:
        namespace: default
        rocketmq_cluster: mq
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
        (delta(gantry_broker_dead_letters{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+"}[15m]) and on (pod)
        gantry_broker_followers{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+"}) > 0
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: mq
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
        (last_over_time(gantry_broker_deleted_unread_timestamp_seconds{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+"}[5m])) < 3600
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: mq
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
        (last_over_time(gantry_broker_log_held{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+"}[5m])) > 0
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: warning
    - alert: GantryConsumerLag
      annotations:
        description: "`gantry group describe GROUP` shows the lag and the consumer of each queue. If no consumer is connected, start the application. If all queues are behind, add consumers. If one queue is behind, look for a blocked handler in its consumer. With gRPC or POP consumers, also look for a message that keeps failing: it ages while it waits for its retry. Delete an unused consumer group with `gantry group delete GROUP`, and silence the alert for a consumer group or topic that is behind on purpose."
        runbook: docs/troubleshooting.md#consumerlag
        runbook_url: docs/troubleshooting.md#consumerlag
        summary: "{{ $labels.group }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}; see gantry group describe {{ $labels.group }}"
      expr: >-
        max by (group, topic)
        (last_over_time(gantry_broker_consumer_lag_seconds{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+"}[5m])) > 300
      for: 10m
      labels:
        namespace: default
        rocketmq_cluster: mq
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
        (increase(gantry_broker_failed_messages_total{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+"}[5m])) > 10 and sum by (group)
        (increase(gantry_broker_failed_messages_total{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+"}[5m])) > 0.9 * sum by (group) (increase(gantry_broker_consumed_messages_total{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+"}[5m]))
      for: 10m
      labels:
        namespace: default
        rocketmq_cluster: mq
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
        gantry_broker_oldest_transaction_seconds{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+"} > 600 or increase(gantry_broker_transactions_given_up_total{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+"}[15m]) > 0
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: mq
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
        gantry_broker_delayed_late_seconds{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+"} > 60
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: warning
    - alert: GantryPossibleLoss
      annotations:
        description: "Have producers resend what they sent shortly before the time in the message. Keep the former master's volume, and copy its `set-aside` directory: it has the truncated messages."
        runbook: docs/troubleshooting.md#possibleloss
        runbook_url: docs/troubleshooting.md#possibleloss
        summary: "{{ $labels.pod }} has truncated confirmed messages and set them aside"
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+",reason="PossibleLoss"} == 1
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: critical
    - alert: GantryLogDamaged
      annotations:
        description: "If the broker group has other replicas, start them: the broker repairs the damage automatically from one of them. If no replica has a good copy, let each consumer group read up to the named messages, then skip them with `gantry group reset GROUP --topic TOPIC --broker BROKER --queue QUEUE --to OFFSET`. OFFSET is the last named offset plus one."
        runbook: docs/troubleshooting.md#logdamaged
        runbook_url: docs/troubleshooting.md#logdamaged
        summary: "{{ $labels.pod }} has unreadable messages and has found no good copy yet"
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+",reason="LogDamaged"} == 1
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: critical
    - alert: GantryDiskFailing
      annotations:
        description: >-
          Check the volume and the kernel log of its node. To replace the disk while
          another replica is in sync, run `gantry replace-store mq POD --yes`, then delete the
          pod and its volume claim.
        runbook: docs/troubleshooting.md#diskfailing
        runbook_url: docs/troubleshooting.md#diskfailing
        summary: writes to the disk of {{ $labels.pod }} fail or hang
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+",reason="DiskFailing"} == 1
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: critical
    - alert: GantryTableDamaged
      annotations:
        description: "Start the broker group's other replicas and restart this broker: it copies the table from one of them. Without another replica, create the missing entries again, then remove the file that the message names."
        runbook: docs/troubleshooting.md#tabledamaged
        runbook_url: docs/troubleshooting.md#tabledamaged
        summary: a metadata table of {{ $labels.pod }} is damaged
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+",reason="TableDamaged"} == 1
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: critical
    - alert: GantryLogIncomplete
      annotations:
        description: "Free or add disk space: the replica then copies the segments automatically. If the reason persists, make the replica copy the whole log: run `gantry replace-store mq POD --yes`, then delete the pod and its volume claim."
        runbook: docs/troubleshooting.md#logincomplete
        runbook_url: docs/troubleshooting.md#logincomplete
        summary: "{{ $labels.pod }} lacks old segments that its master has"
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+",reason="LogIncomplete"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: warning
    - alert: GantryClockSkew
      annotations:
        description: Check time synchronization (NTP) on the node of the pod that the message names.
        runbook: docs/troubleshooting.md#clockskew
        runbook_url: docs/troubleshooting.md#clockskew
        summary: the clock of {{ $labels.pod }} is or was wrong
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+",reason="ClockSkew"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: mq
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
        gantry_broker_attention{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+",reason="ConnectionLimit"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: warning
    - alert: GantryTableNearLimit
      annotations:
        description: "Delete unused topics and consumer groups, or raise the setting that the message names in `brokers.config`: `maxTopics`, `maxTotalQueues`, `maxConsumerGroups`, `maxConsumerOffsets` or `maxAttributeBytes`."
        runbook: docs/troubleshooting.md#tablenearlimit
        runbook_url: docs/troubleshooting.md#tablenearlimit
        summary: a metadata table of {{ $labels.pod }} is nearly full
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+",reason="TableNearLimit"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: mq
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
        gantry_broker_attention{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+",reason!~"PossibleLoss|LogDamaged|DiskFailing|TableDamaged|LogIncomplete|ClockSkew|ConnectionLimit|TableNearLimit|DeadLetters|DeletedUnread|LogHeld|LogRepaired|StoragePressure|TransactionsUndecided"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: warning
    - alert: GantryCertificateExpiring
      annotations:
        description: >-
          With issuer `Secret`, put a new certificate into your Secret. With
          `CertManager`, see `kubectl describe certificate mq-tls`. With any issuer, the operator must
          be running and the cluster not paused.
        runbook: docs/troubleshooting.md#expiring
        runbook_url: docs/troubleshooting.md#expiring
        summary: >-
          the {{ $labels.certificate }} certificate of {{ $labels.pod }} expires in {{
          $value | humanizeDuration }}
      expr: >-
        (gantry_certificate_not_after_seconds{namespace="default",pod=~"mq-(broker|controller|namesrv|proxy|gateway)-.+"} > 0) - time() < 1296000
      for: 1m
      labels:
        namespace: default
        rocketmq_cluster: mq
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
        sum(increase(gantry_refused_requests_total{namespace="default",pod=~"mq-(broker|controller|namesrv|proxy|gateway)-.+",reason="signature"}[5m])) > 0
      for: 10m
      labels:
        namespace: default
        rocketmq_cluster: mq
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
        (increase(gantry_quota_rejections_total{namespace="default",pod=~"mq-(broker|controller|namesrv|proxy|gateway)-.+"}[5m])) > 0
      for: 15m
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: warning
    - alert: GantryNoNameServer
      annotations:
        description: "`gantry explain mq` says why their pods do not run."
        runbook: docs/troubleshooting.md#nonameserver
        runbook_url: docs/troubleshooting.md#nonameserver
        summary: "no name server of default/mq is ready: clients find no routes"
      expr: >-
        (sum(kube_pod_status_ready{namespace="default",pod=~"mq-namesrv-[0-9]+",condition="true"}) or vector(0)) == 0
      for: 1m
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: critical
    - alert: GantryNoProxy
      annotations:
        description: "`gantry explain mq` says why the pods do not run. A new proxy is ready once a name server has answered it."
        runbook: docs/troubleshooting.md#noproxy
        runbook_url: docs/troubleshooting.md#noproxy
        summary: "no proxy is ready: gRPC clients can neither send nor receive"
      expr: >-
        (sum(kube_pod_status_ready{namespace="default",pod=~"mq-proxy-[a-z0-9]+-[a-z0-9]{5}",condition="true"}) or vector(0)) == 0
      for: 1m
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: critical
    - alert: GantryProxyRequestsFail
      annotations:
        description: >-
          See the label `code` of `gantry_proxy_requests_total`. For 42900, add proxies
          or raise the limit in `proxy.config`. For 50000 and above, check the brokers with
          `gantry status mq`.
        runbook: docs/troubleshooting.md#proxyrequestsfail
        runbook_url: docs/troubleshooting.md#proxyrequestsfail
        summary: "{{ $labels.pod }} fails or rejects more than 5 percent of its calls"
      expr: >-
        sum by (pod)
        (rate(gantry_proxy_requests_total{namespace="default",pod=~"mq-proxy-[a-z0-9]+-[a-z0-9]{5}",code=~"42900|5...."}[5m])) > 0.05 * sum by (pod)
        (rate(gantry_proxy_requests_total{namespace="default",pod=~"mq-proxy-[a-z0-9]+-[a-z0-9]{5}"}[5m]))
      for: 10m
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: warning
    - alert: GantryNoGateway
      annotations:
        description: "`gantry explain mq` says why the pods do not run. A new gateway is ready once a name server has answered it."
        runbook: docs/troubleshooting.md#nogateway
        runbook_url: docs/troubleshooting.md#nogateway
        summary: "no gateway is ready: MQTT and AMQP clients cannot connect"
      expr: >-
        (sum(kube_pod_status_ready{namespace="default",pod=~"mq-gateway-[a-z0-9]+-[a-z0-9]{5}",condition="true"}) or vector(0)) == 0
      for: 1m
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: critical
    - alert: GantryGatewaySendsFail
      annotations:
        description: Check the brokers with `gantry status mq`, and that the topics are writable.
        runbook: docs/troubleshooting.md#gatewaysendsfail
        runbook_url: docs/troubleshooting.md#gatewaysendsfail
        summary: "{{ $labels.pod }} fails to store more than 5 percent of its messages"
      expr: >-
        sum by (pod)
        (rate(gantry_gateway_send_failures_total{namespace="default",pod=~"mq-gateway-[a-z0-9]+-[a-z0-9]{5}"}[5m])) > 0.05 * (sum by (pod)
        (rate(gantry_gateway_send_failures_total{namespace="default",pod=~"mq-gateway-[a-z0-9]+-[a-z0-9]{5}"}[5m])) + sum by (pod) (rate(gantry_gateway_messages_total{namespace="default",pod=~"mq-gateway-[a-z0-9]+-[a-z0-9]{5}",direction="in"}[5m])))
      for: 10m
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: warning
    - alert: GantryGatewayFull
      annotations:
        description: >-
          Add gateways, or raise `maxConnections` in `gateway.config`. Connected clients
          do not move to a new gateway.
        runbook: docs/troubleshooting.md#gatewayfull
        runbook_url: docs/troubleshooting.md#gatewayfull
        summary: "{{ $labels.pod }} has reached its limit and rejects connections"
      expr: >-
        sum by (pod)
        (rate(gantry_gateway_connections_refused_total{namespace="default",pod=~"mq-gateway-[a-z0-9]+-[a-z0-9]{5}"}[5m])) > 0
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: warning
    - alert: GantryMqttSessionsNearLimit
      annotations:
        description: >-
          Delete unused ones with `gantry mqtt`. Or raise the setting that the alert
          names in `gateway.config`, and the brokers' memory with it.
        runbook: docs/troubleshooting.md#mqttnearlimit
        runbook_url: docs/troubleshooting.md#mqttnearlimit
        summary: MQTT sessions are at {{ $value | humanizePercentage }} of mqttMaxSessions
      expr: >-
        max(sum by (pod)
        (gantry_mqtt_sessions{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+"})) /
        min(gantry_gateway_mqtt_sessions_limit{namespace="default",pod=~"mq-gateway-[a-z0-9]+-[a-z0-9]{5}"} > 0) > 0.7
      for: 10m
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: warning
    - alert: GantryMqttSessionBytesNearLimit
      annotations:
        description: >-
          Delete unused ones with `gantry mqtt`. Or raise the setting that the alert
          names in `gateway.config`, and the brokers' memory with it.
        runbook: docs/troubleshooting.md#mqttnearlimit
        runbook_url: docs/troubleshooting.md#mqttnearlimit
        summary: MQTT sessions are at {{ $value | humanizePercentage }} of mqttMaxSessionBytes
      expr: >-
        max(sum by (pod)
        (gantry_mqtt_session_bytes{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+"})) /
        min(gantry_gateway_mqtt_session_bytes_limit{namespace="default",pod=~"mq-gateway-[a-z0-9]+-[a-z0-9]{5}"} > 0) > 0.7
      for: 10m
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: warning
    - alert: GantryMqttRetainedNearLimit
      annotations:
        description: >-
          Delete unused ones with `gantry mqtt`. Or raise the setting that the alert
          names in `gateway.config`, and the brokers' memory with it.
        runbook: docs/troubleshooting.md#mqttnearlimit
        runbook_url: docs/troubleshooting.md#mqttnearlimit
        summary: >-
          retained MQTT messages are at {{ $value | humanizePercentage }} of
          mqttMaxRetainedBytes
      expr: >-
        max(sum by (pod)
        (gantry_mqtt_retained_bytes{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+"})) /
        min(gantry_gateway_mqtt_retained_bytes_limit{namespace="default",pod=~"mq-gateway-[a-z0-9]+-[a-z0-9]{5}"} > 0) > 0.7
      for: 10m
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: warning
    - alert: GantryMqttLeaseExpired
      annotations:
        description: "Check whether a gateway was killed, lacks CPU or cannot reach the brokers: `gantry explain mq`."
        runbook: docs/troubleshooting.md#mqttleaseexpired
        runbook_url: docs/troubleshooting.md#mqttleaseexpired
        summary: "a gateway lost its lease: its MQTT clients were disconnected, and their wills were published"
      expr: >-
        sum(increase(gantry_mqtt_expired_leases_total{namespace="default",pod=~"mq-broker-[0-9]+-[0-9]+"}[15m])) > 0
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: mq
        severity: warning
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/contents: "2048976000"
    gantry.rs/intent-hash: a2b55174eeab7bb6
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
  name: mq-ca
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/contents: "2048976000"
    gantry.rs/intent-hash: b1b6f83da74ddf9b
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
  name: mq-members-ca
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/contents: "{\"delivered\":0,\"innerUser\":null,\"member\":{\"issuer\":\"\",\"names\":[\"members.gantry.internal\"],\"trusted\":\"\",\"trustsFormer\":false,\"until\":1901232000,\"validityS\":7776000,\"version\":\"2048976000\"},\"posture\":{\"acl\":\"Enforce\",\"clientAuth\":\"None\",\"defaultPolicy\":\"Deny\",\"internal\":\"Required\",\"listeners\":{\"internal\":\"Permissive\"},\"ports\":{\"proxy\":\"Required\"}},\"revision\":1893456000,\"server\":{\"issuer\":\"\",\"names\":[\"*.mq-broker-hl.default.svc.cluster.local\",\"*.mq-controller-hl.default.svc.cluster.local\",\"*.mq-namesrv-hl.default.svc.cluster.local\",\"10.96.128.66\",\"10.96.15.229\",\"10.96.177.52\",\"10.96.184.179\",\"10.96.195.223\",\"127.0.0.1\",\"203.0.113.223\",\"localhost\",\"mq-gateway\",\"mq-gateway.default\",\"mq-gateway.default.svc\",\"mq-gateway.default.svc.cluster.local\",\"mq-namesrv\",\"mq-namesrv-0\",\"mq-namesrv-0.default\",\"mq-namesrv-0.default.svc\",\"mq-namesrv-0.default.svc.cluster.local\",\"mq-namesrv.default\",\"mq-namesrv.default.svc\",\"mq-namesrv.default.svc.cluster.local\",\"mq-proxy\",\"mq-proxy.default\",\"mq-proxy.default.svc\",\"mq-proxy.default.svc.cluster.local\"],\"trusted\":\"\",\"trustsFormer\":false,\"until\":1901232000,\"validityS\":7776000,\"version\":\"2048976000\"},\"superUser\":null,\"switching\":false}"
    gantry.rs/intent-hash: 503775aa6fd18b6f
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
  name: mq-access
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/intent-hash: ecb1fb6036abab69
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
  name: mq-admin
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/intent-hash: d935e756001e060b
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: mq
  name: mq-app
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: mq
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
