apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  annotations:
    gantry.rs/intent-hash: 87f336e3debd0d16
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
  name: in-and-out
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/intent-hash: db7329d729d0b4f4
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
  name: in-and-out-internal
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 0bfb12183fd8142f
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: namesrv
  name: in-and-out-namesrv-hl
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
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
    gantry.rs/cluster: in-and-out
    gantry.rs/component: namesrv
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: ef18f0404bc5e749
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: namesrv
  name: in-and-out-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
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
    gantry.rs/cluster: in-and-out
    gantry.rs/component: namesrv
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: c328205bf63a7033
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: namesrv
  name: in-and-out-namesrv-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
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
    gantry.rs/cluster: in-and-out
    statefulset.kubernetes.io/pod-name: in-and-out-namesrv-0
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: d6b78feeffab9ab4
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: namesrv
  name: in-and-out-namesrv-0-external
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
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
    gantry.rs/cluster: in-and-out
    statefulset.kubernetes.io/pod-name: in-and-out-namesrv-0
  type: NodePort
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 4e78fed90580a9eb
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: namesrv
  name: in-and-out-namesrv-1
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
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
    gantry.rs/cluster: in-and-out
    statefulset.kubernetes.io/pod-name: in-and-out-namesrv-1
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 08a5038c9364d908
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: namesrv
  name: in-and-out-namesrv-1-external
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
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
    gantry.rs/cluster: in-and-out
    statefulset.kubernetes.io/pod-name: in-and-out-namesrv-1
  type: NodePort
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: d419519b80761c80
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: broker
  name: in-and-out-broker-hl
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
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
    gantry.rs/cluster: in-and-out
    gantry.rs/component: broker
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 3afcfc2ba40f056a
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: in-and-out-broker-0-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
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
    gantry.rs/cluster: in-and-out
    statefulset.kubernetes.io/pod-name: in-and-out-broker-0-0
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 2006ae541424d1e5
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: in-and-out-broker-0-0-external
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
spec:
  externalTrafficPolicy: Local
  ports:
  - name: remoting
    port: 20911
    protocol: TCP
    targetPort: 10910
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: in-and-out
    statefulset.kubernetes.io/pod-name: in-and-out-broker-0-0
  type: NodePort
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: b509bd8aad8fc95a
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: in-and-out-broker-0-1
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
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
    gantry.rs/cluster: in-and-out
    statefulset.kubernetes.io/pod-name: in-and-out-broker-0-1
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 88369ab14874b6bd
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: in-and-out-broker-0-1-external
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
spec:
  externalTrafficPolicy: Local
  ports:
  - name: remoting
    port: 20911
    protocol: TCP
    targetPort: 10910
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: in-and-out
    statefulset.kubernetes.io/pod-name: in-and-out-broker-0-1
  type: NodePort
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: c2e2afecd4bbe045
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: in-and-out-broker-1-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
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
    gantry.rs/cluster: in-and-out
    statefulset.kubernetes.io/pod-name: in-and-out-broker-1-0
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 7affcd26be87cda4
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: in-and-out-broker-1-0-external
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
spec:
  externalTrafficPolicy: Local
  ports:
  - name: remoting
    port: 20911
    protocol: TCP
    targetPort: 10910
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: in-and-out
    statefulset.kubernetes.io/pod-name: in-and-out-broker-1-0
  type: NodePort
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 0ad0250a64b59495
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: in-and-out-broker-1-1
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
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
    gantry.rs/cluster: in-and-out
    statefulset.kubernetes.io/pod-name: in-and-out-broker-1-1
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: d342ac891427635c
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: in-and-out-broker-1-1-external
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
spec:
  externalTrafficPolicy: Local
  ports:
  - name: remoting
    port: 20911
    protocol: TCP
    targetPort: 10910
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: in-and-out
    statefulset.kubernetes.io/pod-name: in-and-out-broker-1-1
  type: NodePort
---
apiVersion: v1
data:
  in-and-out-namesrv-0.properties: |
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
    warmUpPeers=in-and-out-namesrv.default.svc.cluster.local:9876
  in-and-out-namesrv-1.properties: |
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
    warmUpPeers=in-and-out-namesrv.default.svc.cluster.local:9876
  in-and-out-namesrv-2.properties: |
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
    warmUpPeers=in-and-out-namesrv.default.svc.cluster.local:9876
  in-and-out-namesrv-3.properties: |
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
    warmUpPeers=in-and-out-namesrv.default.svc.cluster.local:9876
  in-and-out-namesrv-4.properties: |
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
    warmUpPeers=in-and-out-namesrv.default.svc.cluster.local:9876
  in-and-out-namesrv-5.properties: |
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
    warmUpPeers=in-and-out-namesrv.default.svc.cluster.local:9876
  in-and-out-namesrv-6.properties: |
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
    warmUpPeers=in-and-out-namesrv.default.svc.cluster.local:9876
  in-and-out-namesrv-7.properties: |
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
    warmUpPeers=in-and-out-namesrv.default.svc.cluster.local:9876
  in-and-out-namesrv-8.properties: |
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
    warmUpPeers=in-and-out-namesrv.default.svc.cluster.local:9876
immutable: true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: 63ced1312258469a
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: namesrv
  name: in-and-out-namesrv-dd77441b
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  clusterName: in-and-out
  namesrvAddr: in-and-out-namesrv-0.default.svc:9876;in-and-out-namesrv-1.default.svc:9876
  namesrvAddr.external: 198.51.100.7:30287;198.51.100.7:30958
  namesrvAddr.ips: 10.96.198.126:9876;10.96.198.127:9876
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: 47f48dea9b999afe
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
  name: in-and-out-client
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: e75e2323002702a7
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: namesrv
  name: in-and-out-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ingress:
  - from:
    - namespaceSelector: {}
    - podSelector:
        matchLabels:
          gantry.rs/cluster: in-and-out
          gantry.rs/component: broker
    - podSelector:
        matchLabels:
          gantry.rs/cluster: in-and-out
          gantry.rs/component: namesrv
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: gantry-system
      podSelector:
        matchLabels:
          app.kubernetes.io/name: gantry-operator
    ports:
    - port: 9876
      protocol: TCP
  - from:
    - ipBlock:
        cidr: 203.0.113.0/24
    - podSelector:
        matchLabels:
          gantry.rs/cluster: in-and-out
          gantry.rs/component: broker
    - podSelector:
        matchLabels:
          gantry.rs/cluster: in-and-out
          gantry.rs/component: namesrv
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: gantry-system
      podSelector:
        matchLabels:
          app.kubernetes.io/name: gantry-operator
    ports:
    - port: 9877
      protocol: TCP
  - ports:
    - port: 5557
      protocol: TCP
  podSelector:
    matchLabels:
      gantry.rs/cluster: in-and-out
      gantry.rs/component: namesrv
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: 0249779936cd191d
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: in-and-out-broker-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ingress:
  - from:
    - namespaceSelector: {}
    - ipBlock:
        cidr: 203.0.113.0/24
    - podSelector:
        matchLabels:
          gantry.rs/cluster: in-and-out
          gantry.rs/component: broker
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: gantry-system
      podSelector:
        matchLabels:
          app.kubernetes.io/name: gantry-operator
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
          gantry.rs/cluster: in-and-out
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
      gantry.rs/cluster: in-and-out
      gantry.rs/component: broker
      gantry.rs/group: "0"
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: 82d6ee31352a466b
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: in-and-out-broker-1
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ingress:
  - from:
    - namespaceSelector: {}
    - ipBlock:
        cidr: 203.0.113.0/24
    - podSelector:
        matchLabels:
          gantry.rs/cluster: in-and-out
          gantry.rs/component: broker
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: gantry-system
      podSelector:
        matchLabels:
          app.kubernetes.io/name: gantry-operator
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
          gantry.rs/cluster: in-and-out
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
      gantry.rs/cluster: in-and-out
      gantry.rs/component: broker
      gantry.rs/group: "1"
  policyTypes:
  - Ingress
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    gantry.rs/intent-hash: 7bbaa0bce6abd1b0
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: namesrv
  name: in-and-out-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      gantry.rs/cluster: in-and-out
      gantry.rs/component: namesrv
  unhealthyPodEvictionPolicy: IfHealthyBudget
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    gantry.rs/intent-hash: d5806472c0b3f9d0
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: broker
  name: in-and-out-broker
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      gantry.rs/cluster: in-and-out
      gantry.rs/component: broker
  unhealthyPodEvictionPolicy: IfHealthyBudget
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: 29b8d267723180d3
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: namesrv
  name: in-and-out-namesrv
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
spec:
  podManagementPolicy: Parallel
  replicas: 2
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      gantry.rs/cluster: in-and-out
      gantry.rs/component: namesrv
  serviceName: in-and-out-namesrv-hl
  template:
    metadata:
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
        gantry.rs/template-hash: 5c4c9db15b793fc6
      labels:
        app.kubernetes.io/component: namesrv
        app.kubernetes.io/instance: in-and-out
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: in-and-out
        gantry.rs/component: namesrv
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: in-and-out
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
      serviceAccountName: in-and-out
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: in-and-out
            gantry.rs/component: namesrv
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          name: in-and-out-namesrv-dd77441b
        name: static
      - emptyDir: {}
        name: data
      - name: gantry-access
        secret:
          secretName: in-and-out-access
  updateStrategy:
    type: OnDelete
---
apiVersion: v1
data:
  in-and-out-broker-0-0.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=in-and-out
    brokerId=0
    brokerName=in-and-out-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  in-and-out-broker-0-1.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=in-and-out
    brokerId=1
    brokerName=in-and-out-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=in-and-out-broker-0-0.in-and-out-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  in-and-out-broker-0-2.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=in-and-out
    brokerId=2
    brokerName=in-and-out-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=in-and-out-broker-0-0.in-and-out-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  in-and-out-broker-0-3.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=in-and-out
    brokerId=3
    brokerName=in-and-out-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=in-and-out-broker-0-0.in-and-out-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  in-and-out-broker-0-4.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=in-and-out
    brokerId=4
    brokerName=in-and-out-broker-0
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=in-and-out-broker-0-0.in-and-out-broker-hl.default.svc.cluster.local:10912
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
    gantry.rs/intent-hash: 7bd18c5dc4724790
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: in-and-out-broker-0-990cd821
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  in-and-out-broker-0-0.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.68.110
    brokerPermission=6
    brokerRole=SYNC_MASTER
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
    inSyncReplicas=2
    listeners=internal=10.96.68.110:10911,external=198.51.100.7:30051
    logLevel=info
    namesrvAddr=in-and-out-namesrv-0.in-and-out-namesrv-hl.default.svc.cluster.local:9876;in-and-out-namesrv-1.in-and-out-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
  in-and-out-broker-0-1.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.68.111
    brokerPermission=6
    brokerRole=SLAVE
    cleanFileForciblyEnable=false
    configRevision=1893456000
    diskMaxUsedSpaceRatio=75
    diskSpaceCleanForciblyRatio=85
    diskSpaceWarningLevelRatio=90
    fileReservedTime=72
    flushDiskType=SYNC_FLUSH
    flushIntervalCommitLog=500
    haCatchUpBytesPerSecond=0
    haMaxTimeSlaveNotCatchup=15000
    inSyncReplicas=2
    listeners=internal=10.96.68.111:10911,external=198.51.100.7:30722
    logLevel=info
    namesrvAddr=in-and-out-namesrv-0.in-and-out-namesrv-hl.default.svc.cluster.local:9876;in-and-out-namesrv-1.in-and-out-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: aaf8a0ea9a719b2b
    gantry.rs/name-servers-since: "2030-01-01T00:00:00Z"
    gantry.rs/permission-since: "2030-01-01T00:00:00Z"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: in-and-out-broker-0-live
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: 49235aced5a97eac
    gantry.rs/requested: "{\"size\":\"100Gi\"}"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: in-and-out-broker-0
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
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
      gantry.rs/cluster: in-and-out
      gantry.rs/component: broker
      gantry.rs/group: "0"
  serviceName: in-and-out-broker-hl
  template:
    metadata:
      annotations:
        gantry.rs/template-hash: c91c67099a4febe4
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: in-and-out
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: in-and-out
        gantry.rs/component: broker
        gantry.rs/group: "0"
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: in-and-out
                  gantry.rs/component: broker
                  gantry.rs/group: "0"
              topologyKey: kubernetes.io/hostname
            weight: 100
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: in-and-out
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
      serviceAccountName: in-and-out
      terminationGracePeriodSeconds: 120
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: in-and-out
            gantry.rs/component: broker
            gantry.rs/group: "0"
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: in-and-out
            gantry.rs/component: broker
            gantry.rs/group: "0"
        maxSkew: 1
        nodeTaintsPolicy: Honor
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - configMap:
          name: in-and-out-broker-0-990cd821
        name: static
      - configMap:
          name: in-and-out-broker-0-live
        name: live
      - name: internal
        secret:
          items:
          - key: token
            path: token
          secretName: in-and-out-internal
      - name: gantry-access
        secret:
          secretName: in-and-out-access
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      annotations:
        gantry.rs/cluster-uid: 11111111-2222-3333-4444-555555555555
      labels:
        gantry.rs/cluster: in-and-out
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
  in-and-out-broker-1-0.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=in-and-out
    brokerId=0
    brokerName=in-and-out-broker-1
    drainTimeoutMillis=60000
    haListenPort=10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  in-and-out-broker-1-1.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=in-and-out
    brokerId=1
    brokerName=in-and-out-broker-1
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=in-and-out-broker-1-0.in-and-out-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  in-and-out-broker-1-2.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=in-and-out
    brokerId=2
    brokerName=in-and-out-broker-1
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=in-and-out-broker-1-0.in-and-out-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  in-and-out-broker-1-3.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=in-and-out
    brokerId=3
    brokerName=in-and-out-broker-1
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=in-and-out-broker-1-0.in-and-out-broker-hl.default.svc.cluster.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=json
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
  in-and-out-broker-1-4.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=in-and-out
    brokerId=4
    brokerName=in-and-out-broker-1
    drainTimeoutMillis=60000
    haListenPort=10912
    haMasterAddress=in-and-out-broker-1-0.in-and-out-broker-hl.default.svc.cluster.local:10912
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
    gantry.rs/intent-hash: d5d87b2b4d65ffbd
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: in-and-out-broker-1-64caf8f5
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  in-and-out-broker-1-0.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.72.71
    brokerPermission=6
    brokerRole=SYNC_MASTER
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
    inSyncReplicas=2
    listeners=internal=10.96.72.71:10911,external=198.51.100.7:30882
    logLevel=info
    namesrvAddr=in-and-out-namesrv-0.in-and-out-namesrv-hl.default.svc.cluster.local:9876;in-and-out-namesrv-1.in-and-out-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
  in-and-out-broker-1-1.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.72.72
    brokerPermission=6
    brokerRole=SLAVE
    cleanFileForciblyEnable=false
    configRevision=1893456000
    diskMaxUsedSpaceRatio=75
    diskSpaceCleanForciblyRatio=85
    diskSpaceWarningLevelRatio=90
    fileReservedTime=72
    flushDiskType=SYNC_FLUSH
    flushIntervalCommitLog=500
    haCatchUpBytesPerSecond=0
    haMaxTimeSlaveNotCatchup=15000
    inSyncReplicas=2
    listeners=internal=10.96.72.72:10911,external=198.51.100.7:31553
    logLevel=info
    namesrvAddr=in-and-out-namesrv-0.in-and-out-namesrv-hl.default.svc.cluster.local:9876;in-and-out-namesrv-1.in-and-out-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: 640a4514251c0706
    gantry.rs/name-servers-since: "2030-01-01T00:00:00Z"
    gantry.rs/permission-since: "2030-01-01T00:00:00Z"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: in-and-out-broker-1-live
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: 3d2b5188eabf2069
    gantry.rs/requested: "{\"size\":\"100Gi\"}"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: in-and-out-broker-1
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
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
      gantry.rs/cluster: in-and-out
      gantry.rs/component: broker
      gantry.rs/group: "1"
  serviceName: in-and-out-broker-hl
  template:
    metadata:
      annotations:
        gantry.rs/template-hash: 6130c09c04935f3a
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: in-and-out
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: in-and-out
        gantry.rs/component: broker
        gantry.rs/group: "1"
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: in-and-out
                  gantry.rs/component: broker
                  gantry.rs/group: "1"
              topologyKey: kubernetes.io/hostname
            weight: 100
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: in-and-out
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
      serviceAccountName: in-and-out
      terminationGracePeriodSeconds: 120
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: in-and-out
            gantry.rs/component: broker
            gantry.rs/group: "1"
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: in-and-out
            gantry.rs/component: broker
            gantry.rs/group: "1"
        maxSkew: 1
        nodeTaintsPolicy: Honor
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - configMap:
          name: in-and-out-broker-1-64caf8f5
        name: static
      - configMap:
          name: in-and-out-broker-1-live
        name: live
      - name: internal
        secret:
          items:
          - key: token
            path: token
          secretName: in-and-out-internal
      - name: gantry-access
        secret:
          secretName: in-and-out-access
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      annotations:
        gantry.rs/cluster-uid: 11111111-2222-3333-4444-555555555555
      labels:
        gantry.rs/cluster: in-and-out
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
    gantry.rs/intent-hash: 3ff78a77cbee1a96
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
  name: in-and-out-ca
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/contents: "2048976000"
    gantry.rs/intent-hash: ab6c4dfadaa0450f
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
  name: in-and-out-members-ca
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/contents: "{\"delivered\":0,\"innerUser\":null,\"member\":{\"issuer\":\"\",\"names\":[\"members.gantry.internal\"],\"trusted\":\"\",\"trustsFormer\":false,\"until\":1901232000,\"validityS\":7776000,\"version\":\"2048976000\"},\"posture\":{\"acl\":\"Enforce\",\"clientAuth\":\"None\",\"defaultPolicy\":\"Deny\",\"internal\":\"Required\",\"listeners\":{\"external\":\"Required\",\"internal\":\"Permissive\"}},\"revision\":1893456000,\"server\":{\"issuer\":\"\",\"names\":[\"*.in-and-out-broker-hl.default.svc.cluster.local\",\"*.in-and-out-controller-hl.default.svc.cluster.local\",\"*.in-and-out-namesrv-hl.default.svc.cluster.local\",\"10.96.198.126\",\"10.96.198.127\",\"10.96.50.163\",\"10.96.68.110\",\"10.96.68.111\",\"10.96.72.71\",\"10.96.72.72\",\"127.0.0.1\",\"198.51.100.7\",\"in-and-out-namesrv\",\"in-and-out-namesrv-0\",\"in-and-out-namesrv-0.default\",\"in-and-out-namesrv-0.default.svc\",\"in-and-out-namesrv-0.default.svc.cluster.local\",\"in-and-out-namesrv-1\",\"in-and-out-namesrv-1.default\",\"in-and-out-namesrv-1.default.svc\",\"in-and-out-namesrv-1.default.svc.cluster.local\",\"in-and-out-namesrv.default\",\"in-and-out-namesrv.default.svc\",\"in-and-out-namesrv.default.svc.cluster.local\",\"localhost\"],\"trusted\":\"\",\"trustsFormer\":false,\"until\":1901232000,\"validityS\":7776000,\"version\":\"2048976000\"},\"superUser\":null,\"switching\":false}"
    gantry.rs/intent-hash: c4a4871bcb170d40
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
  name: in-and-out-access
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/intent-hash: 9d693ac8351b89c7
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
  name: in-and-out-admin
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/intent-hash: 025fce133f39c525
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: in-and-out
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: in-and-out
  name: in-and-out-app
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: in-and-out
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
