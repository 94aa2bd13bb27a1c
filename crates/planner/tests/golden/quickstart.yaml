apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  annotations:
    gantry.rs/intent-hash: 1cb716633257f23e
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
  name: quickstart
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/intent-hash: 02f9dde9de9f03fa
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
  name: quickstart-internal
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: a6bb00bbe4a5b838
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: namesrv
  name: quickstart-namesrv-hl
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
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
    gantry.rs/cluster: quickstart
    gantry.rs/component: namesrv
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: dc81cb43c9c90858
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: namesrv
  name: quickstart-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: quickstart
    gantry.rs/component: namesrv
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: b63745f0b20fb3cd
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: namesrv
  name: quickstart-namesrv-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: quickstart
    statefulset.kubernetes.io/pod-name: quickstart-namesrv-0
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: a9515746efba7c31
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: broker
  name: quickstart-broker-hl
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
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
    gantry.rs/cluster: quickstart
    gantry.rs/component: broker
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: a7a05b5aaf79eaa0
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: quickstart-broker-0-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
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
    gantry.rs/cluster: quickstart
    statefulset.kubernetes.io/pod-name: quickstart-broker-0-0
  type: ClusterIP
---
apiVersion: v1
data:
  quickstart-namesrv-0.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    logFormat=text
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=quickstart-namesrv.default.svc.cluster.local:9876
  quickstart-namesrv-1.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    logFormat=text
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=quickstart-namesrv.default.svc.cluster.local:9876
  quickstart-namesrv-2.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    logFormat=text
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=quickstart-namesrv.default.svc.cluster.local:9876
  quickstart-namesrv-3.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    logFormat=text
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=quickstart-namesrv.default.svc.cluster.local:9876
  quickstart-namesrv-4.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    logFormat=text
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=quickstart-namesrv.default.svc.cluster.local:9876
  quickstart-namesrv-5.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    logFormat=text
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=quickstart-namesrv.default.svc.cluster.local:9876
  quickstart-namesrv-6.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    logFormat=text
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=quickstart-namesrv.default.svc.cluster.local:9876
  quickstart-namesrv-7.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    logFormat=text
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=quickstart-namesrv.default.svc.cluster.local:9876
  quickstart-namesrv-8.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    logFormat=text
    logLevel=info
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=quickstart-namesrv.default.svc.cluster.local:9876
immutable: true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: 79a8e105606347ae
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: namesrv
  name: quickstart-namesrv-aaff789d
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  amqp: quickstart-gateway.default.svc:5672
  clusterName: DefaultCluster
  endpoints: quickstart-proxy.default.svc:8081
  mqtt: quickstart-gateway.default.svc:1883
  namesrvAddr: quickstart-namesrv-0.default.svc:9876
  namesrvAddr.ips: 10.96.1.229:9876
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: c563250821438502
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
  name: quickstart-client
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: 9940e5708462236b
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: namesrv
  name: quickstart-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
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
      gantry.rs/cluster: quickstart
      gantry.rs/component: namesrv
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: 28f1df61b492621f
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: quickstart-broker-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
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
          gantry.rs/cluster: quickstart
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
      gantry.rs/cluster: quickstart
      gantry.rs/component: broker
      gantry.rs/group: "0"
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: d00a2ec626a4b00e
  labels:
    app.kubernetes.io/component: proxy
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: proxy
  name: quickstart-proxy
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ingress:
  - ports:
    - port: 8081
      protocol: TCP
    - port: 8080
      protocol: TCP
  - ports:
    - port: 5557
      protocol: TCP
  podSelector:
    matchLabels:
      gantry.rs/cluster: quickstart
      gantry.rs/component: proxy
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: 26818b142ee0159d
  labels:
    app.kubernetes.io/component: gateway
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: gateway
  name: quickstart-gateway
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ingress:
  - ports:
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
      gantry.rs/cluster: quickstart
      gantry.rs/component: gateway
  policyTypes:
  - Ingress
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: a714a6b7deea8210
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: namesrv
  name: quickstart-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
    uid: 11111111-2222-3333-4444-555555555555
spec:
  podManagementPolicy: Parallel
  replicas: 1
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      gantry.rs/cluster: quickstart
      gantry.rs/component: namesrv
  serviceName: quickstart-namesrv-hl
  template:
    metadata:
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
        gantry.rs/template-hash: d70eec9fa1ca0da7
      labels:
        app.kubernetes.io/component: namesrv
        app.kubernetes.io/instance: quickstart
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: quickstart
        gantry.rs/component: namesrv
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: quickstart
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
      serviceAccountName: quickstart
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: quickstart
            gantry.rs/component: namesrv
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          name: quickstart-namesrv-aaff789d
        name: static
      - emptyDir: {}
        name: data
      - name: gantry-access
        secret:
          secretName: quickstart-access
  updateStrategy:
    type: OnDelete
---
apiVersion: v1
data:
  quickstart-broker-0-0.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=DefaultCluster
    brokerId=0
    brokerName=quickstart-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=text
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  quickstart-broker-0-1.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=DefaultCluster
    brokerId=1
    brokerName=quickstart-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=quickstart-broker-0-0.quickstart-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=text
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  quickstart-broker-0-2.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=DefaultCluster
    brokerId=2
    brokerName=quickstart-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=quickstart-broker-0-0.quickstart-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=text
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  quickstart-broker-0-3.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=DefaultCluster
    brokerId=3
    brokerName=quickstart-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=quickstart-broker-0-0.quickstart-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=text
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  quickstart-broker-0-4.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=DefaultCluster
    brokerId=4
    brokerName=quickstart-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=quickstart-broker-0-0.quickstart-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=text
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
immutable: true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: ddd2d1fb0ff42b15
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: quickstart-broker-0-d9b271a7
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  quickstart-broker-0-0.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=true
    brokerIP1=10.96.214.53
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
    listeners=internal=10.96.214.53:10911
    logLevel=info
    namesrvAddr=quickstart-namesrv-0.quickstart-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: 434d36c6f7c8dc63
    gantry.rs/name-servers-since: "2030-01-01T00:00:00Z"
    gantry.rs/permission-since: "2030-01-01T00:00:00Z"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: quickstart-broker-0-live
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: 3f130a7913188bec
    gantry.rs/requested: "{\"size\":\"20Gi\"}"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: quickstart-broker-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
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
      gantry.rs/cluster: quickstart
      gantry.rs/component: broker
      gantry.rs/group: "0"
  serviceName: quickstart-broker-hl
  template:
    metadata:
      annotations:
        gantry.rs/template-hash: 34163f11f911cf09
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: quickstart
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: quickstart
        gantry.rs/component: broker
        gantry.rs/group: "0"
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: quickstart
                  gantry.rs/component: broker
                  gantry.rs/group: "0"
              topologyKey: kubernetes.io/hostname
            weight: 100
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: quickstart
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
      serviceAccountName: quickstart
      terminationGracePeriodSeconds: 120
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: quickstart
            gantry.rs/component: broker
            gantry.rs/group: "0"
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: quickstart
            gantry.rs/component: broker
            gantry.rs/group: "0"
        maxSkew: 1
        nodeTaintsPolicy: Honor
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - configMap:
          name: quickstart-broker-0-d9b271a7
        name: static
      - configMap:
          name: quickstart-broker-0-live
        name: live
      - name: internal
        secret:
          items:
          - key: token
            path: token
          secretName: quickstart-internal
      - name: gantry-access
        secret:
          secretName: quickstart-access
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      annotations:
        gantry.rs/cluster-uid: 11111111-2222-3333-4444-555555555555
      labels:
        gantry.rs/cluster: quickstart
        gantry.rs/component: broker
        gantry.rs/group: "0"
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
  proxy.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=8081
    logFormat=text
    logLevel=info
    namesrvAddr=quickstart-namesrv-0.default.svc:9876
    remotingAccessAddr=quickstart-remoting.default.svc:8080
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
    gantry.rs/intent-hash: 20af804b682744c5
  labels:
    app.kubernetes.io/component: proxy
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: proxy
  name: quickstart-proxy-495754d7
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: f41cab0e0310b541
  labels:
    app.kubernetes.io/component: proxy
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: proxy
  name: quickstart-proxy
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: tcp-grpc
    port: 8081
    protocol: TCP
    targetPort: 8081
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: quickstart
    gantry.rs/component: proxy
  type: ClusterIP
---
apiVersion: apps/v1
kind: Deployment
metadata:
  annotations:
    gantry.rs/intent-hash: 76426ca62ea2e61a
  labels:
    app.kubernetes.io/component: proxy
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: proxy
  name: quickstart-proxy
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
    uid: 11111111-2222-3333-4444-555555555555
spec:
  replicas: 1
  revisionHistoryLimit: 2
  selector:
    matchLabels:
      gantry.rs/cluster: quickstart
      gantry.rs/component: proxy
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
    type: RollingUpdate
  template:
    metadata:
      annotations:
        gantry.rs/template-hash: b3744eac47c880d3
      labels:
        app.kubernetes.io/component: proxy
        app.kubernetes.io/instance: quickstart
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: quickstart
        gantry.rs/component: proxy
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: quickstart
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
      serviceAccountName: quickstart
      terminationGracePeriodSeconds: 45
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: quickstart
            gantry.rs/component: proxy
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          name: quickstart-proxy-495754d7
        name: static
      - name: gantry-access
        secret:
          secretName: quickstart-access
---
apiVersion: v1
data:
  gateway.properties: |
    aclFile=/etc/gantry/access/acl.properties
    amqpPort=5672
    amqpTlsPort=5671
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    logFormat=text
    logLevel=info
    mqttHomeGroup=quickstart-broker-0
    mqttPort=1883
    mqttTlsPort=8883
    namesrvAddr=quickstart-namesrv-0.default.svc:9876
    shutdownDelayMillis=5000
    shutdownTimeoutMillis=30000
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-proxy.properties
immutable: true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: d89c5b4d77a9731c
  labels:
    app.kubernetes.io/component: gateway
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: gateway
  name: quickstart-gateway-94b0f1dc
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: ee9e6568c6c5f640
  labels:
    app.kubernetes.io/component: gateway
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: gateway
  name: quickstart-gateway
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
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
    gantry.rs/cluster: quickstart
    gantry.rs/component: gateway
  type: ClusterIP
---
apiVersion: apps/v1
kind: Deployment
metadata:
  annotations:
    gantry.rs/intent-hash: f95d1d38f6453e60
  labels:
    app.kubernetes.io/component: gateway
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: gateway
  name: quickstart-gateway
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
    uid: 11111111-2222-3333-4444-555555555555
spec:
  replicas: 1
  revisionHistoryLimit: 2
  selector:
    matchLabels:
      gantry.rs/cluster: quickstart
      gantry.rs/component: gateway
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
    type: RollingUpdate
  template:
    metadata:
      annotations:
        gantry.rs/template-hash: e09b0bdb4990e16f
      labels:
        app.kubernetes.io/component: gateway
        app.kubernetes.io/instance: quickstart
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: quickstart
        gantry.rs/component: gateway
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: quickstart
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
      serviceAccountName: quickstart
      terminationGracePeriodSeconds: 45
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: quickstart
            gantry.rs/component: gateway
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          name: quickstart-gateway-94b0f1dc
        name: static
      - name: gantry-access
        secret:
          secretName: quickstart-access
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 5b8e7239e0f729b7
  labels:
    app.kubernetes.io/component: proxy
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
    gantry.rs/component: proxy
  name: quickstart-remoting
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: tcp-remoting
    port: 8080
    protocol: TCP
    targetPort: 8080
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: quickstart
    gantry.rs/component: proxy
  type: ClusterIP
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/contents: "2048976000"
    gantry.rs/intent-hash: 54cfbee442ce603c
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
  name: quickstart-ca
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/contents: "{\"delivered\":0,\"innerUser\":null,\"member\":null,\"posture\":{\"acl\":null,\"clientAuth\":\"None\",\"defaultPolicy\":\"Deny\",\"internal\":\"Disabled\",\"listeners\":{\"internal\":\"Permissive\"}},\"revision\":1893456000,\"server\":{\"issuer\":\"\",\"names\":[\"*.quickstart-broker-hl.default.svc.cluster.local\",\"*.quickstart-controller-hl.default.svc.cluster.local\",\"*.quickstart-namesrv-hl.default.svc.cluster.local\",\"10.96.1.229\",\"10.96.174.136\",\"10.96.187.160\",\"10.96.214.53\",\"10.96.5.186\",\"127.0.0.1\",\"localhost\",\"quickstart-gateway\",\"quickstart-gateway.default\",\"quickstart-gateway.default.svc\",\"quickstart-gateway.default.svc.cluster.local\",\"quickstart-namesrv\",\"quickstart-namesrv-0\",\"quickstart-namesrv-0.default\",\"quickstart-namesrv-0.default.svc\",\"quickstart-namesrv-0.default.svc.cluster.local\",\"quickstart-namesrv.default\",\"quickstart-namesrv.default.svc\",\"quickstart-namesrv.default.svc.cluster.local\",\"quickstart-proxy\",\"quickstart-proxy.default\",\"quickstart-proxy.default.svc\",\"quickstart-proxy.default.svc.cluster.local\"],\"trusted\":\"\",\"trustsFormer\":false,\"until\":1901232000,\"validityS\":7776000,\"version\":\"2048976000\"},\"superUser\":null,\"switching\":false}"
    gantry.rs/intent-hash: 1a1ffe403e6ea8e8
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: quickstart
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: quickstart
  name: quickstart-access
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: quickstart
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
