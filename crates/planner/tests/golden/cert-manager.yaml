apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  annotations:
    gantry.rs/intent-hash: ea8eb239fcfdf11c
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
  name: edge
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/intent-hash: c7f198b3cecdccc1
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
  name: edge-internal
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 0a9c4557373dadf1
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
    gantry.rs/component: namesrv
  name: edge-namesrv-hl
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
    uid: 11111111-2222-3333-4444-555555555555
spec:
  clusterIP: None
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  - name: external
    port: 9877
    protocol: TCP
    targetPort: 9877
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: edge
    gantry.rs/component: namesrv
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: c8375909632d2252
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
    gantry.rs/component: namesrv
  name: edge-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  - name: external
    port: 9877
    protocol: TCP
    targetPort: 9877
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: edge
    gantry.rs/component: namesrv
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: dc412f90a48bc9e1
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
    gantry.rs/component: namesrv
  name: edge-namesrv-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  - name: external
    port: 9877
    protocol: TCP
    targetPort: 9877
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: edge
    statefulset.kubernetes.io/pod-name: edge-namesrv-0
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: b4a01e3df66a9025
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
    gantry.rs/component: namesrv
  name: edge-namesrv-0-external
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
    uid: 11111111-2222-3333-4444-555555555555
spec:
  externalTrafficPolicy: Local
  ports:
  - name: remoting
    port: 9877
    protocol: TCP
    targetPort: 9877
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: edge
    statefulset.kubernetes.io/pod-name: edge-namesrv-0
  type: LoadBalancer
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 1869b18fa3e22c0c
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
    gantry.rs/component: broker
  name: edge-broker-hl
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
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
    gantry.rs/cluster: edge
    gantry.rs/component: broker
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: c6b2aadc64e4df2c
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: edge-broker-0-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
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
    gantry.rs/cluster: edge
    statefulset.kubernetes.io/pod-name: edge-broker-0-0
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 357db8efb6635525
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: edge-broker-0-0-external
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
    uid: 11111111-2222-3333-4444-555555555555
spec:
  externalTrafficPolicy: Local
  ports:
  - name: remoting
    port: 20911
    protocol: TCP
    targetPort: 10910
  - name: fast
    port: 20909
    protocol: TCP
    targetPort: 10910
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: edge
    statefulset.kubernetes.io/pod-name: edge-broker-0-0
  type: LoadBalancer
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  annotations:
    gantry.rs/intent-hash: 0107cba50461460d
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
  name: edge-tls
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
    uid: 11111111-2222-3333-4444-555555555555
spec:
  commonName: edge-namesrv
  dnsNames:
  - "*.edge-broker-hl.default.svc.cluster.local"
  - "*.edge-controller-hl.default.svc.cluster.local"
  - "*.edge-namesrv-hl.default.svc.cluster.local"
  - edge-broker-0-0.mq.example.com
  - edge-namesrv
  - edge-namesrv-0
  - edge-namesrv-0.default
  - edge-namesrv-0.default.svc
  - edge-namesrv-0.default.svc.cluster.local
  - edge-namesrv-0.mq.example.com
  - edge-namesrv.default
  - edge-namesrv.default.svc
  - edge-namesrv.default.svc.cluster.local
  duration: 2160h0m0s
  ipAddresses:
  - "10.96.229.165"
  - "10.96.74.69"
  - "10.96.85.162"
  issuerRef:
    group: cert-manager.io
    kind: ClusterIssuer
    name: company-ca
  privateKey:
    algorithm: ECDSA
    encoding: PKCS8
    rotationPolicy: Always
    size: 256
  renewBefore: 720h0m0s
  secretName: edge-tls
  usages:
  - digital signature
  - server auth
---
apiVersion: v1
data:
  edge-namesrv-0.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    listenerPorts=external=9877
    logFormat=json
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=edge-namesrv.default.svc.cluster.local:9876
  edge-namesrv-1.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    listenerPorts=external=9877
    logFormat=json
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=edge-namesrv.default.svc.cluster.local:9876
  edge-namesrv-2.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    listenerPorts=external=9877
    logFormat=json
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=edge-namesrv.default.svc.cluster.local:9876
  edge-namesrv-3.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    listenerPorts=external=9877
    logFormat=json
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=edge-namesrv.default.svc.cluster.local:9876
  edge-namesrv-4.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    listenerPorts=external=9877
    logFormat=json
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=edge-namesrv.default.svc.cluster.local:9876
  edge-namesrv-5.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    listenerPorts=external=9877
    logFormat=json
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=edge-namesrv.default.svc.cluster.local:9876
  edge-namesrv-6.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    listenerPorts=external=9877
    logFormat=json
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=edge-namesrv.default.svc.cluster.local:9876
  edge-namesrv-7.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    listenerPorts=external=9877
    logFormat=json
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=edge-namesrv.default.svc.cluster.local:9876
  edge-namesrv-8.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    listenerPorts=external=9877
    logFormat=json
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=edge-namesrv.default.svc.cluster.local:9876
immutable: true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: 2939e6b878b27b3c
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
    gantry.rs/component: namesrv
  name: edge-namesrv-b84a650f
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  clusterName: edge
  namesrvAddr: edge-namesrv-0.default.svc:9876
  namesrvAddr.external: edge-namesrv-0.mq.example.com:9877
  namesrvAddr.ips: 10.96.229.165:9876
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: e0b1a693bdedf1af
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
  name: edge-client
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: e46525eda2c46211
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
    gantry.rs/component: namesrv
  name: edge-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ingress:
  - ports:
    - port: 9876
      protocol: TCP
  - ports:
    - port: 9877
      protocol: TCP
  - ports:
    - port: 5557
      protocol: TCP
  podSelector:
    matchLabels:
      gantry.rs/cluster: edge
      gantry.rs/component: namesrv
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: 79b96426e59e9008
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: edge-broker-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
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
          gantry.rs/cluster: edge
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
      gantry.rs/cluster: edge
      gantry.rs/component: broker
      gantry.rs/group: "0"
  policyTypes:
  - Ingress
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: 5be6713dc487b623
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
    gantry.rs/component: namesrv
  name: edge-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
    uid: 11111111-2222-3333-4444-555555555555
spec:
  podManagementPolicy: Parallel
  replicas: 1
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      gantry.rs/cluster: edge
      gantry.rs/component: namesrv
  serviceName: edge-namesrv-hl
  template:
    metadata:
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
        gantry.rs/template-hash: 8840c5a86134fa3b
      labels:
        app.kubernetes.io/component: namesrv
        app.kubernetes.io/instance: edge
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: edge
        gantry.rs/component: namesrv
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: edge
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
        - containerPort: 9877
          name: mq-external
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
      serviceAccountName: edge
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: edge
            gantry.rs/component: namesrv
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          name: edge-namesrv-b84a650f
        name: static
      - emptyDir: {}
        name: data
      - name: gantry-access
        secret:
          secretName: edge-access
  updateStrategy:
    type: OnDelete
---
apiVersion: v1
data:
  edge-broker-0-0.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=edge
    brokerId=0
    brokerName=edge-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  edge-broker-0-1.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=edge
    brokerId=1
    brokerName=edge-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=edge-broker-0-0.edge-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  edge-broker-0-2.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=edge
    brokerId=2
    brokerName=edge-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=edge-broker-0-0.edge-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  edge-broker-0-3.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=edge
    brokerId=3
    brokerName=edge-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=edge-broker-0-0.edge-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  edge-broker-0-4.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=edge
    brokerId=4
    brokerName=edge-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=edge-broker-0-0.edge-broker-hl.default.svc.cluster.local:10912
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
    gantry.rs/intent-hash: 3378c3b7a1254f08
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: edge-broker-0-0a25ea46
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  edge-broker-0-0.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.74.69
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
    listeners=internal=10.96.74.69:10911,external=edge-broker-0-0.mq.example.com:20911
    logLevel=info
    namesrvAddr=edge-namesrv-0.edge-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: ca8dfa82b4ad0837
    gantry.rs/name-servers-since: "2030-01-01T00:00:00Z"
    gantry.rs/permission-since: "2030-01-01T00:00:00Z"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: edge-broker-0-live
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: 7a71d760175670ee
    gantry.rs/requested: "{\"size\":\"10Gi\"}"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: edge-broker-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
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
      gantry.rs/cluster: edge
      gantry.rs/component: broker
      gantry.rs/group: "0"
  serviceName: edge-broker-hl
  template:
    metadata:
      annotations:
        gantry.rs/template-hash: 8d842473ad7068d3
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: edge
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: edge
        gantry.rs/component: broker
        gantry.rs/group: "0"
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: edge
                  gantry.rs/component: broker
                  gantry.rs/group: "0"
              topologyKey: kubernetes.io/hostname
            weight: 100
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: edge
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
      serviceAccountName: edge
      terminationGracePeriodSeconds: 120
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: edge
            gantry.rs/component: broker
            gantry.rs/group: "0"
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: edge
            gantry.rs/component: broker
            gantry.rs/group: "0"
        maxSkew: 1
        nodeTaintsPolicy: Honor
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - configMap:
          name: edge-broker-0-0a25ea46
        name: static
      - configMap:
          name: edge-broker-0-live
        name: live
      - name: internal
        secret:
          items:
          - key: token
            path: token
          secretName: edge-internal
      - name: gantry-access
        secret:
          secretName: edge-access
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      annotations:
        gantry.rs/cluster-uid: 11111111-2222-3333-4444-555555555555
      labels:
        gantry.rs/cluster: edge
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
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  annotations:
    gantry.rs/intent-hash: e2251720740764b2
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
  name: edge
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
    uid: 11111111-2222-3333-4444-555555555555
spec:
  groups:
  - name: gantry
    rules:
    - alert: GantryMemberNotReady
      annotations:
        description: "`gantry explain edge` says why the pod does not run. A pod on a lost node restarts when the node returns, or when you delete the node from Kubernetes."
        runbook: docs/troubleshooting.md#membernotready
        runbook_url: docs/troubleshooting.md#membernotready
        summary: "{{ $labels.pod }} is not ready; see kubectl gantry explain"
      expr: >-
        kube_pod_status_ready{namespace="default",pod=~"edge-namesrv-[0-9]+|edge-broker-[0-9]+-[0-9]+",condition="true"} == 0
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: edge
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
        gantry_broker_writes_refused{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+"} == 1
      for: 1m
      labels:
        namespace: default
        rocketmq_cluster: edge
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
        max_over_time(gantry_broker_disk_used_percent{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+"}[15m]) >= 85
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: edge
        severity: warning
    - alert: GantrySlaveOutOfSync
      annotations:
        description: "Wait: the slave catches up automatically, and `gantry status edge` shows its lag. If the lag does not fall, its disk or network is slower than the producers, or `brokers.replication.catchUpBytesPerSecond` is too low."
        runbook: docs/troubleshooting.md#replicaoutofsync
        runbook_url: docs/troubleshooting.md#replicaoutofsync
        summary: "{{ $labels.pod }} does not have all of its master's messages; see kubectl gantry status"
      expr: >-
        gantry_broker_slave_connected{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+"} == 0 or gantry_broker_slave_lag_seconds{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+"} > 60
      for: 15m
      labels:
        namespace: default
        rocketmq_cluster: edge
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
        (delta(gantry_broker_dead_letters{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+"}[15m]) and on (pod)
        gantry_broker_followers{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+"}) > 0
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: edge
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
        (last_over_time(gantry_broker_deleted_unread_timestamp_seconds{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+"}[5m])) < 3600
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: edge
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
        (last_over_time(gantry_broker_log_held{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+"}[5m])) > 0
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: edge
        severity: warning
    - alert: GantryConsumerLag
      annotations:
        description: "`gantry group describe GROUP` shows the lag and the consumer of each queue. If no consumer is connected, start the application. If all queues are behind, add consumers. If one queue is behind, look for a blocked handler in its consumer. With gRPC or POP consumers, also look for a message that keeps failing: it ages while it waits for its retry. Delete an unused consumer group with `gantry group delete GROUP`, and silence the alert for a consumer group or topic that is behind on purpose."
        runbook: docs/troubleshooting.md#consumerlag
        runbook_url: docs/troubleshooting.md#consumerlag
        summary: "{{ $labels.group }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}; see gantry group describe {{ $labels.group }}"
      expr: >-
        max by (group, topic)
        (last_over_time(gantry_broker_consumer_lag_seconds{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+"}[5m])) > 300
      for: 10m
      labels:
        namespace: default
        rocketmq_cluster: edge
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
        (increase(gantry_broker_failed_messages_total{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+"}[5m])) > 10 and sum by (group)
        (increase(gantry_broker_failed_messages_total{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+"}[5m])) > 0.9 * sum by (group) (increase(gantry_broker_consumed_messages_total{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+"}[5m]))
      for: 10m
      labels:
        namespace: default
        rocketmq_cluster: edge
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
        gantry_broker_oldest_transaction_seconds{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+"} > 600 or increase(gantry_broker_transactions_given_up_total{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+"}[15m]) > 0
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: edge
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
        gantry_broker_delayed_late_seconds{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+"} > 60
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: edge
        severity: warning
    - alert: GantryPossibleLoss
      annotations:
        description: "Have producers resend what they sent shortly before the time in the message. Keep the former master's volume, and copy its `set-aside` directory: it has the truncated messages."
        runbook: docs/troubleshooting.md#possibleloss
        runbook_url: docs/troubleshooting.md#possibleloss
        summary: "{{ $labels.pod }} has truncated confirmed messages and set them aside"
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+",reason="PossibleLoss"} == 1
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: edge
        severity: critical
    - alert: GantryLogDamaged
      annotations:
        description: "If the broker group has other replicas, start them: the broker repairs the damage automatically from one of them. If no replica has a good copy, let each consumer group read up to the named messages, then skip them with `gantry group reset GROUP --topic TOPIC --broker BROKER --queue QUEUE --to OFFSET`. OFFSET is the last named offset plus one."
        runbook: docs/troubleshooting.md#logdamaged
        runbook_url: docs/troubleshooting.md#logdamaged
        summary: "{{ $labels.pod }} has unreadable messages and has found no good copy yet"
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+",reason="LogDamaged"} == 1
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: edge
        severity: critical
    - alert: GantryDiskFailing
      annotations:
        description: >-
          Check the volume and the kernel log of its node. To replace the disk while
          another replica is in sync, run `gantry replace-store edge POD --yes`, then delete
          the pod and its volume claim.
        runbook: docs/troubleshooting.md#diskfailing
        runbook_url: docs/troubleshooting.md#diskfailing
        summary: writes to the disk of {{ $labels.pod }} fail or hang
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+",reason="DiskFailing"} == 1
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: edge
        severity: critical
    - alert: GantryTableDamaged
      annotations:
        description: "Start the broker group's other replicas and restart this broker: it copies the table from one of them. Without another replica, create the missing entries again, then remove the file that the message names."
        runbook: docs/troubleshooting.md#tabledamaged
        runbook_url: docs/troubleshooting.md#tabledamaged
        summary: a metadata table of {{ $labels.pod }} is damaged
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+",reason="TableDamaged"} == 1
      for: 0s
      labels:
        namespace: default
        rocketmq_cluster: edge
        severity: critical
    - alert: GantryLogIncomplete
      annotations:
        description: "Free or add disk space: the replica then copies the segments automatically. If the reason persists, make the replica copy the whole log: run `gantry replace-store edge POD --yes`, then delete the pod and its volume claim."
        runbook: docs/troubleshooting.md#logincomplete
        runbook_url: docs/troubleshooting.md#logincomplete
        summary: "{{ $labels.pod }} lacks old segments that its master has"
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+",reason="LogIncomplete"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: edge
        severity: warning
    - alert: GantryClockSkew
      annotations:
        description: Check time synchronization (NTP) on the node of the pod that the message names.
        runbook: docs/troubleshooting.md#clockskew
        runbook_url: docs/troubleshooting.md#clockskew
        summary: the clock of {{ $labels.pod }} is or was wrong
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+",reason="ClockSkew"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: edge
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
        gantry_broker_attention{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+",reason="ConnectionLimit"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: edge
        severity: warning
    - alert: GantryTableNearLimit
      annotations:
        description: "Delete unused topics and consumer groups, or raise the setting that the message names in `brokers.config`: `maxTopics`, `maxTotalQueues`, `maxConsumerGroups`, `maxConsumerOffsets` or `maxAttributeBytes`."
        runbook: docs/troubleshooting.md#tablenearlimit
        runbook_url: docs/troubleshooting.md#tablenearlimit
        summary: a metadata table of {{ $labels.pod }} is nearly full
      expr: >-
        gantry_broker_attention{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+",reason="TableNearLimit"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: edge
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
        gantry_broker_attention{namespace="default",pod=~"edge-broker-[0-9]+-[0-9]+",reason!~"PossibleLoss|LogDamaged|DiskFailing|TableDamaged|LogIncomplete|ClockSkew|ConnectionLimit|TableNearLimit|DeadLetters|DeletedUnread|LogHeld|LogRepaired|StoragePressure|TransactionsUndecided"} == 1
      for: 5m
      labels:
        namespace: default
        rocketmq_cluster: edge
        severity: warning
    - alert: GantryCertificateExpiring
      annotations:
        description: >-
          With issuer `Secret`, put a new certificate into your Secret. With
          `CertManager`, see `kubectl describe certificate edge-tls`. With any issuer, the operator
          must be running and the cluster not paused.
        runbook: docs/troubleshooting.md#expiring
        runbook_url: docs/troubleshooting.md#expiring
        summary: >-
          the {{ $labels.certificate }} certificate of {{ $labels.pod }} expires in {{
          $value | humanizeDuration }}
      expr: >-
        (gantry_certificate_not_after_seconds{namespace="default",pod=~"edge-(broker|controller|namesrv|proxy)-.+"} > 0) - time() < 1296000
      for: 1m
      labels:
        namespace: default
        rocketmq_cluster: edge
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
        sum(increase(gantry_refused_requests_total{namespace="default",pod=~"edge-(broker|controller|namesrv|proxy)-.+",reason="signature"}[5m])) > 0
      for: 10m
      labels:
        namespace: default
        rocketmq_cluster: edge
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
        (increase(gantry_quota_rejections_total{namespace="default",pod=~"edge-(broker|controller|namesrv|proxy)-.+"}[5m])) > 0
      for: 15m
      labels:
        namespace: default
        rocketmq_cluster: edge
        severity: warning
    - alert: GantryNoNameServer
      annotations:
        description: "`gantry explain edge` says why their pods do not run."
        runbook: docs/troubleshooting.md#nonameserver
        runbook_url: docs/troubleshooting.md#nonameserver
        summary: "no name server of default/edge is ready: clients find no routes"
      expr: >-
        (sum(kube_pod_status_ready{namespace="default",pod=~"edge-namesrv-[0-9]+",condition="true"}) or vector(0)) == 0
      for: 1m
      labels:
        namespace: default
        rocketmq_cluster: edge
        severity: critical
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/contents: "2048976000"
    gantry.rs/intent-hash: 0e28542e241ce3cd
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
  name: edge-members-ca
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/contents: "{\"delivered\":0,\"innerUser\":null,\"member\":{\"issuer\":\"\",\"names\":[\"members.gantry.internal\"],\"trusted\":\"\",\"trustsFormer\":false,\"until\":1901232000,\"validityS\":7776000,\"version\":\"2048976000\"},\"posture\":{\"acl\":\"Enforce\",\"clientAuth\":\"None\",\"defaultPolicy\":\"Deny\",\"internal\":\"Required\",\"listeners\":{\"external\":\"Required\",\"internal\":\"Permissive\"}},\"revision\":1893456000,\"server\":{\"issuer\":\"edge-tls\",\"names\":[],\"trusted\":\"edge-tls\",\"trustsFormer\":false,\"until\":1901232000,\"validityS\":7776000,\"version\":\"\"},\"superUser\":\"\",\"switching\":false}"
    gantry.rs/intent-hash: 69c804e00ab109a8
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: edge
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: edge
  name: edge-access
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: edge
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
