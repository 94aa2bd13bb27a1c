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
    gantry.rs/intent-hash: 15604c03750e87e5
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
    targetPort: 10910
  - name: fast
    port: 10909
    protocol: TCP
    targetPort: 10910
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
    gantry.rs/intent-hash: 4c91a858c1885bc5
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
    targetPort: 10910
  - name: fast
    port: 10909
    protocol: TCP
    targetPort: 10910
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
    gantry.rs/intent-hash: 7814651bf606f121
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
    targetPort: 10910
  - name: fast
    port: 10909
    protocol: TCP
    targetPort: 10910
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: orders
    statefulset.kubernetes.io/pod-name: orders-broker-0-2
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 9b569cb12f4f058e
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: orders-broker-1-0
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
    targetPort: 10910
  - name: fast
    port: 10909
    protocol: TCP
    targetPort: 10910
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: orders
    statefulset.kubernetes.io/pod-name: orders-broker-1-0
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 9ed58909bb52231e
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: orders-broker-1-1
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
    targetPort: 10910
  - name: fast
    port: 10909
    protocol: TCP
    targetPort: 10910
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: orders
    statefulset.kubernetes.io/pod-name: orders-broker-1-1
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 53abc8adf0f0aa7a
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: orders-broker-1-2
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
    targetPort: 10910
  - name: fast
    port: 10909
    protocol: TCP
    targetPort: 10910
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: orders
    statefulset.kubernetes.io/pod-name: orders-broker-1-2
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 0401b25e604648f3
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "2"
  name: orders-broker-2-0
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
    targetPort: 10910
  - name: fast
    port: 10909
    protocol: TCP
    targetPort: 10910
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: orders
    statefulset.kubernetes.io/pod-name: orders-broker-2-0
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 63ce7626278b2ebb
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "2"
  name: orders-broker-2-1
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
    targetPort: 10910
  - name: fast
    port: 10909
    protocol: TCP
    targetPort: 10910
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: orders
    statefulset.kubernetes.io/pod-name: orders-broker-2-1
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 62013b16cb751c27
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "2"
  name: orders-broker-2-2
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
    targetPort: 10910
  - name: fast
    port: 10909
    protocol: TCP
    targetPort: 10910
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: orders
    statefulset.kubernetes.io/pod-name: orders-broker-2-2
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
    gantry.rs/intent-hash: 0b24a7cf508a2cdd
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
  - from:
    - podSelector:
        matchLabels:
          gantry.rs/cluster: orders
          gantry.rs/component: relay
    ports:
    - port: 10911
      protocol: UDP
  podSelector:
    matchLabels:
      gantry.rs/cluster: orders
      gantry.rs/component: broker
      gantry.rs/group: "0"
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: c8e806ca5baea399
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: orders-broker-1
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
  - from:
    - podSelector:
        matchLabels:
          gantry.rs/cluster: orders
          gantry.rs/component: relay
    ports:
    - port: 10911
      protocol: UDP
  podSelector:
    matchLabels:
      gantry.rs/cluster: orders
      gantry.rs/component: broker
      gantry.rs/group: "1"
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: 81fb5ca5ccdb8c8d
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "2"
  name: orders-broker-2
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
          gantry.rs/group: "2"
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
  - from:
    - podSelector:
        matchLabels:
          gantry.rs/cluster: orders
          gantry.rs/component: relay
    ports:
    - port: 10911
      protocol: UDP
  podSelector:
    matchLabels:
      gantry.rs/cluster: orders
      gantry.rs/component: broker
      gantry.rs/group: "2"
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: 8c61355f93372aad
  labels:
    app.kubernetes.io/component: relay
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: relay
  name: orders-relay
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
    - protocol: TCP
  - ports:
    - port: 5557
      protocol: TCP
  podSelector:
    matchLabels:
      gantry.rs/cluster: orders
      gantry.rs/component: relay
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
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    gantry.rs/intent-hash: 16ef43f884c151fb
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: orders-broker-1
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
      gantry.rs/group: "1"
  unhealthyPodEvictionPolicy: IfHealthyBudget
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    gantry.rs/intent-hash: ce7ce72a4c0e8e84
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "2"
  name: orders-broker-2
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
      gantry.rs/group: "2"
  unhealthyPodEvictionPolicy: IfHealthyBudget
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  annotations:
    gantry.rs/intent-hash: 7a35e8afbde59fd5
  labels:
    app.kubernetes.io/component: relay
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: relay
  name: orders-relay
  namespace: default
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: orders
    uid: 11111111-2222-3333-4444-555555555555
spec:
  revisionHistoryLimit: 2
  selector:
    matchLabels:
      gantry.rs/cluster: orders
      gantry.rs/component: relay
  template:
    metadata:
      annotations:
        gantry.rs/relayed-groups: "32"
        gantry.rs/template-hash: 17d69f69bbec1477
      labels:
        app.kubernetes.io/component: relay
        app.kubernetes.io/instance: orders
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: orders
        gantry.rs/component: relay
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - relay
        - >-
          --broker-address=orders-broker-{group}-{ordinal}.orders-broker-hl.default.svc.cluster.local.:10911
        - --broker-pod=default/orders-broker-{group}-{ordinal}
        - --broker-service=orders-broker-{group}-{ordinal}.default.svc.cluster.local.
        - --groups=32
        - --log-format=json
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
        name: relay
        ports:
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
            memory: 32Mi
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
        volumeMounts: []
      enableServiceLinks: false
      nodeSelector:
        kubernetes.io/os: linux
      priorityClassName: system-node-critical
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
      tolerations:
      - operator: Exists
      volumes: []
  updateStrategy:
    rollingUpdate:
      maxSurge: 25%
      maxUnavailable: 0
    type: RollingUpdate
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: 2a97473b8b19718b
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
        gantry.rs/template-hash: aee939e0e47dc69f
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
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                gantry.rs/cluster: orders
                gantry.rs/component: namesrv
            topologyKey: kubernetes.io/hostname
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
          limits:
            memory: 512Mi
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
        minDomains: 3
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: DoNotSchedule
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
    gantry.rs/intent-hash: ca17e641d24c7fd8
    gantry.rs/requested: "{\"size\":\"20Gi\",\"storageClass\":\"fast-ssd\"}"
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
        gantry.rs/template-hash: 78c55a3a671ae41b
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
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                gantry.rs/cluster: orders
                gantry.rs/component: controller
            topologyKey: kubernetes.io/hostname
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
          limits:
            memory: 512Mi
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
        minDomains: 3
        topologyKey: topology.kubernetes.io/zone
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
      storageClassName: fast-ssd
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
    workerThreads=2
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
    workerThreads=2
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
    workerThreads=2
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
    workerThreads=2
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
    workerThreads=2
immutable: true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: 3075c6741eeaf901
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: orders-broker-0-1552de97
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
    fileReservedTime=168
    flushDiskType=SYNC_FLUSH
    flushIntervalCommitLog=500
    haCatchUpBytesPerSecond=0
    haMaxTimeSlaveNotCatchup=15000
    listeners=internal=10.96.169.119:10911
    logLevel=info
    namesrvAddr=orders-namesrv-0.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-1.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-2.orders-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
  orders-broker-0-1.properties: |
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
    fileReservedTime=168
    flushDiskType=SYNC_FLUSH
    flushIntervalCommitLog=500
    haCatchUpBytesPerSecond=0
    haMaxTimeSlaveNotCatchup=15000
    listeners=internal=10.96.169.120:10911
    logLevel=info
    namesrvAddr=orders-namesrv-0.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-1.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-2.orders-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
  orders-broker-0-2.properties: |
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
    fileReservedTime=168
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
    gantry.rs/intent-hash: 8e2879cf5e473710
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
    gantry.rs/intent-hash: 249f99d41cb82c56
    gantry.rs/requested: "{\"size\":\"500Gi\",\"storageClass\":\"fast-ssd\"}"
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
        gantry.rs/controlled: "true"
        gantry.rs/template-hash: 6bf6bfdf51df7e67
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
              topologyKey: kubernetes.io/hostname
            weight: 50
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                gantry.rs/cluster: orders
                gantry.rs/component: broker
                gantry.rs/group: "0"
            topologyKey: kubernetes.io/hostname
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
          limits:
            memory: 8Gi
          requests:
            cpu: "2"
            memory: 8Gi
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
      nodeSelector:
        kubernetes.io/os: linux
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
      tolerations:
      - effect: NoSchedule
        key: dedicated
        operator: Equal
        value: messaging
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: orders
            gantry.rs/component: broker
            gantry.rs/group: "0"
        maxSkew: 1
        minDomains: 3
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - configMap:
          name: orders-broker-0-1552de97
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
          storage: 500Gi
      storageClassName: fast-ssd
---
apiVersion: v1
data:
  orders-broker-1-0.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=orders
    brokerId=0
    brokerName=orders-broker-1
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
    workerThreads=2
  orders-broker-1-1.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=orders
    brokerId=1
    brokerName=orders-broker-1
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
    workerThreads=2
  orders-broker-1-2.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=orders
    brokerId=2
    brokerName=orders-broker-1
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
    workerThreads=2
  orders-broker-1-3.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=orders
    brokerId=3
    brokerName=orders-broker-1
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
    workerThreads=2
  orders-broker-1-4.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=orders
    brokerId=4
    brokerName=orders-broker-1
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
    workerThreads=2
immutable: true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: dc75b3bc73384420
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: orders-broker-1-c452578e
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
  orders-broker-1-0.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.173.80
    brokerPermission=6
    cleanFileForciblyEnable=false
    configRevision=1893456000
    controllerAddr=orders-controller-0.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-1.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-2.orders-controller-hl.default.svc.cluster.local:9878
    diskMaxUsedSpaceRatio=75
    diskSpaceCleanForciblyRatio=85
    diskSpaceWarningLevelRatio=90
    fileReservedTime=168
    flushDiskType=SYNC_FLUSH
    flushIntervalCommitLog=500
    haCatchUpBytesPerSecond=0
    haMaxTimeSlaveNotCatchup=15000
    listeners=internal=10.96.173.80:10911
    logLevel=info
    namesrvAddr=orders-namesrv-0.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-1.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-2.orders-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
  orders-broker-1-1.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.173.81
    brokerPermission=6
    cleanFileForciblyEnable=false
    configRevision=1893456000
    controllerAddr=orders-controller-0.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-1.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-2.orders-controller-hl.default.svc.cluster.local:9878
    diskMaxUsedSpaceRatio=75
    diskSpaceCleanForciblyRatio=85
    diskSpaceWarningLevelRatio=90
    fileReservedTime=168
    flushDiskType=SYNC_FLUSH
    flushIntervalCommitLog=500
    haCatchUpBytesPerSecond=0
    haMaxTimeSlaveNotCatchup=15000
    listeners=internal=10.96.173.81:10911
    logLevel=info
    namesrvAddr=orders-namesrv-0.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-1.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-2.orders-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
  orders-broker-1-2.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.173.82
    brokerPermission=6
    cleanFileForciblyEnable=false
    configRevision=1893456000
    controllerAddr=orders-controller-0.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-1.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-2.orders-controller-hl.default.svc.cluster.local:9878
    diskMaxUsedSpaceRatio=75
    diskSpaceCleanForciblyRatio=85
    diskSpaceWarningLevelRatio=90
    fileReservedTime=168
    flushDiskType=SYNC_FLUSH
    flushIntervalCommitLog=500
    haCatchUpBytesPerSecond=0
    haMaxTimeSlaveNotCatchup=15000
    listeners=internal=10.96.173.82:10911
    logLevel=info
    namesrvAddr=orders-namesrv-0.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-1.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-2.orders-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: a1dddbf26300be70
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
    gantry.rs/group: "1"
  name: orders-broker-1-live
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
    gantry.rs/intent-hash: 745c50e0c91e740d
    gantry.rs/requested: "{\"size\":\"500Gi\",\"storageClass\":\"fast-ssd\"}"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "1"
  name: orders-broker-1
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
      gantry.rs/group: "1"
  serviceName: orders-broker-hl
  template:
    metadata:
      annotations:
        gantry.rs/controlled: "true"
        gantry.rs/template-hash: a3e1cbce25840017
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: orders
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: orders
        gantry.rs/component: broker
        gantry.rs/group: "1"
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: orders
                  gantry.rs/component: broker
              topologyKey: kubernetes.io/hostname
            weight: 50
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                gantry.rs/cluster: orders
                gantry.rs/component: broker
                gantry.rs/group: "1"
            topologyKey: kubernetes.io/hostname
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
          limits:
            memory: 8Gi
          requests:
            cpu: "2"
            memory: 8Gi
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
      nodeSelector:
        kubernetes.io/os: linux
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
      tolerations:
      - effect: NoSchedule
        key: dedicated
        operator: Equal
        value: messaging
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: orders
            gantry.rs/component: broker
            gantry.rs/group: "1"
        maxSkew: 1
        minDomains: 3
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - configMap:
          name: orders-broker-1-c452578e
        name: static
      - configMap:
          name: orders-broker-1-live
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
        gantry.rs/component: broker
        gantry.rs/group: "1"
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 500Gi
      storageClassName: fast-ssd
---
apiVersion: v1
data:
  orders-broker-2-0.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=orders
    brokerId=0
    brokerName=orders-broker-2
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
    workerThreads=2
  orders-broker-2-1.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=orders
    brokerId=1
    brokerName=orders-broker-2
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
    workerThreads=2
  orders-broker-2-2.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=orders
    brokerId=2
    brokerName=orders-broker-2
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
    workerThreads=2
  orders-broker-2-3.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=orders
    brokerId=3
    brokerName=orders-broker-2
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
    workerThreads=2
  orders-broker-2-4.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=orders
    brokerId=4
    brokerName=orders-broker-2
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
    workerThreads=2
immutable: true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: e11a762c8d021287
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "2"
  name: orders-broker-2-13d82d46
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
  orders-broker-2-0.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.177.41
    brokerPermission=6
    cleanFileForciblyEnable=false
    configRevision=1893456000
    controllerAddr=orders-controller-0.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-1.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-2.orders-controller-hl.default.svc.cluster.local:9878
    diskMaxUsedSpaceRatio=75
    diskSpaceCleanForciblyRatio=85
    diskSpaceWarningLevelRatio=90
    fileReservedTime=168
    flushDiskType=SYNC_FLUSH
    flushIntervalCommitLog=500
    haCatchUpBytesPerSecond=0
    haMaxTimeSlaveNotCatchup=15000
    listeners=internal=10.96.177.41:10911
    logLevel=info
    namesrvAddr=orders-namesrv-0.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-1.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-2.orders-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
  orders-broker-2-1.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.177.42
    brokerPermission=6
    cleanFileForciblyEnable=false
    configRevision=1893456000
    controllerAddr=orders-controller-0.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-1.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-2.orders-controller-hl.default.svc.cluster.local:9878
    diskMaxUsedSpaceRatio=75
    diskSpaceCleanForciblyRatio=85
    diskSpaceWarningLevelRatio=90
    fileReservedTime=168
    flushDiskType=SYNC_FLUSH
    flushIntervalCommitLog=500
    haCatchUpBytesPerSecond=0
    haMaxTimeSlaveNotCatchup=15000
    listeners=internal=10.96.177.42:10911
    logLevel=info
    namesrvAddr=orders-namesrv-0.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-1.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-2.orders-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
  orders-broker-2-2.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.177.43
    brokerPermission=6
    cleanFileForciblyEnable=false
    configRevision=1893456000
    controllerAddr=orders-controller-0.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-1.orders-controller-hl.default.svc.cluster.local:9878;orders-controller-2.orders-controller-hl.default.svc.cluster.local:9878
    diskMaxUsedSpaceRatio=75
    diskSpaceCleanForciblyRatio=85
    diskSpaceWarningLevelRatio=90
    fileReservedTime=168
    flushDiskType=SYNC_FLUSH
    flushIntervalCommitLog=500
    haCatchUpBytesPerSecond=0
    haMaxTimeSlaveNotCatchup=15000
    listeners=internal=10.96.177.43:10911
    logLevel=info
    namesrvAddr=orders-namesrv-0.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-1.orders-namesrv-hl.default.svc.cluster.local:9876;orders-namesrv-2.orders-namesrv-hl.default.svc.cluster.local:9876
    slaveReadEnable=true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: e594c1509b94f6a5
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
    gantry.rs/group: "2"
  name: orders-broker-2-live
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
    gantry.rs/intent-hash: 0bb0c1fea453e0d7
    gantry.rs/requested: "{\"size\":\"500Gi\",\"storageClass\":\"fast-ssd\"}"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    gantry.rs/component: broker
    gantry.rs/group: "2"
  name: orders-broker-2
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
      gantry.rs/group: "2"
  serviceName: orders-broker-hl
  template:
    metadata:
      annotations:
        gantry.rs/controlled: "true"
        gantry.rs/template-hash: 82ca0b618c008a7f
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: orders
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: "1.0.0"
        gantry.rs/cluster: orders
        gantry.rs/component: broker
        gantry.rs/group: "2"
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: orders
                  gantry.rs/component: broker
              topologyKey: kubernetes.io/hostname
            weight: 50
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                gantry.rs/cluster: orders
                gantry.rs/component: broker
                gantry.rs/group: "2"
            topologyKey: kubernetes.io/hostname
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
          limits:
            memory: 8Gi
          requests:
            cpu: "2"
            memory: 8Gi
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
      nodeSelector:
        kubernetes.io/os: linux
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
      tolerations:
      - effect: NoSchedule
        key: dedicated
        operator: Equal
        value: messaging
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: orders
            gantry.rs/component: broker
            gantry.rs/group: "2"
        maxSkew: 1
        minDomains: 3
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - configMap:
          name: orders-broker-2-13d82d46
        name: static
      - configMap:
          name: orders-broker-2-live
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
        gantry.rs/component: broker
        gantry.rs/group: "2"
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 500Gi
      storageClassName: fast-ssd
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
    gantry.rs/intent-hash: ab552c26df2b8197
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
        kube_pod_status_ready{namespace="default",pod=~"orders-namesrv-[0-9]+|orders-broker-[0-9]+-[0-9]+|orders-controller-[0-9]+",condition="true"} == 0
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
        gantry_broker_slave_connected{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"} == 0 or gantry_broker_slave_lag_seconds{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"} > 60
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
        max by (group, topic)
        (last_over_time(gantry_broker_consumer_lag_seconds{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"}[5m])) > 300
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
        gantry_broker_oldest_transaction_seconds{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"} > 600 or increase(gantry_broker_transactions_given_up_total{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"}[15m]) > 0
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
        gantry_broker_delayed_late_seconds{namespace="default",pod=~"orders-broker-[0-9]+-[0-9]+"} > 60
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
        max by (group)
        (gantry_controller_group_writable{namespace="default",pod=~"orders-controller-[0-9]+"}) == 0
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
---
apiVersion: v1
data:
  gantry-default-orders.json: "{\"editable\":true,\"panels\":[{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"What producers send, and on slaves what they copy.\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"Bps\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":0,\"y\":0},\"id\":1,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"rate(gantry_broker_log_end_bytes{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"}[1m])\",\"legendFormat\":\"{{pod}}\",\"refId\":\"A\"}],\"title\":\"Bytes written to logs\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"reqps\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":8,\"y\":0},\"id\":2,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"sum by (pod) (rate(gantry_broker_requests_total{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"}[1m]))\",\"legendFormat\":\"{{pod}}\",\"refId\":\"A\"}],\"title\":\"Requests\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"Old messages go early from diskFullPercent on; 5 higher, writes stop.\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"percent\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":16,\"y\":0},\"id\":3,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"gantry_broker_disk_used_percent{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"}\",\"legendFormat\":\"{{pod}}\",\"refId\":\"A\"}],\"title\":\"Disk use\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"By master.\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"short\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":0,\"y\":7},\"id\":4,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"sum by (pod) (gantry_broker_follower_in_sync{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"})\",\"legendFormat\":\"{{pod}}\",\"refId\":\"A\"}],\"title\":\"Slaves in sync\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"bytes\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":8,\"y\":7},\"id\":5,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"gantry_broker_slave_lag_bytes{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"}\",\"legendFormat\":\"{{pod}}\",\"refId\":\"A\"}],\"title\":\"Slaves behind\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"short\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":16,\"y\":7},\"id\":6,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"gantry_broker_sends_waiting_for_slaves{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"}\",\"legendFormat\":\"{{pod}}\",\"refId\":\"A\"}],\"title\":\"Sends waiting for slaves\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"bytes\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":0,\"y\":14},\"id\":7,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"gantry_broker_unflushed_bytes{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"}\",\"legendFormat\":\"{{pod}}\",\"refId\":\"A\"}],\"title\":\"Not yet on disk\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"1: the disk is too full.\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"short\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":8,\"y\":14},\"id\":8,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"gantry_broker_writes_refused{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"}\",\"legendFormat\":\"{{pod}}\",\"refId\":\"A\"}],\"title\":\"Writes refused\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"short\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":16,\"y\":14},\"id\":9,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"sum(gantry_broker_producers{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"})\",\"legendFormat\":\"producers\",\"refId\":\"A\"},{\"expr\":\"sum(gantry_broker_consumers{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"})\",\"legendFormat\":\"consumers\",\"refId\":\"B\"},{\"expr\":\"sum(gantry_broker_parked_pulls{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"})\",\"legendFormat\":\"pulls that wait\",\"refId\":\"C\"}],\"title\":\"Clients\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"Different numbers: a broker does not reach a name server.\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"short\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":0,\"y\":21},\"id\":10,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"gantry_namesrv_brokers{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-namesrv-.*\\\"}\",\"legendFormat\":\"{{pod}}\",\"refId\":\"A\"}],\"title\":\"Brokers known to name servers\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"short\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":8,\"y\":21},\"id\":11,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"gantry_operator_drain_remaining_messages{exported_namespace=\\\"$namespace\\\",cluster=\\\"$cluster\\\"} or gantry_operator_drain_remaining_messages{namespace=\\\"$namespace\\\",cluster=\\\"$cluster\\\"}\",\"legendFormat\":\"group {{group}}\",\"refId\":\"A\"}],\"title\":\"Messages left to read in draining groups\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"short\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":16,\"y\":21},\"id\":12,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"sum by (reason) (rate(gantry_operator_reconcile_errors_total[5m]))\",\"legendFormat\":\"{{reason}}\",\"refId\":\"A\"}],\"title\":\"Failed looks of the operator\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"Messages that a group has not consumed, including those in flight. The 20 largest.\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"short\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":0,\"y\":28},\"id\":25,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"topk(20, sum by (group, topic) (max by (broker, group, topic) (gantry_broker_consumer_lag_messages{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"})))\",\"legendFormat\":\"{{group}} {{topic}}\",\"refId\":\"A\"}],\"title\":\"Consumer lag\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"Its age, by consumer group and topic. The 20 oldest.\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"s\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":8,\"y\":28},\"id\":26,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"topk(20, max by (group, topic) (gantry_broker_consumer_lag_seconds{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"}))\",\"legendFormat\":\"{{group}} {{topic}}\",\"refId\":\"A\"}],\"title\":\"Oldest unconsumed message\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"A gap means that the broker group had no master. Omitted messages exceed maxConsumerLagSeries.\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"short\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":16,\"y\":28},\"id\":27,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"max by (broker) (sum by (broker, pod) (gantry_broker_consumer_lag_messages{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"}))\",\"legendFormat\":\"{{broker}}\",\"refId\":\"A\"},{\"expr\":\"max by (broker) (gantry_broker_consumer_lag_omitted_messages{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"}) > 0\",\"legendFormat\":\"{{broker}} omitted\",\"refId\":\"B\"}],\"title\":\"Consumer lag by broker group\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"By consumer group, each try counted.\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"short\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":0,\"y\":35},\"id\":13,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"sum by (group) (rate(gantry_broker_failed_messages_total{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"}[5m]))\",\"legendFormat\":\"{{group}}\",\"refId\":\"A\"}],\"title\":\"Messages that consumers fail on\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"What consumers gave up on within the last hour, by their group.\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"short\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":8,\"y\":35},\"id\":14,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"sum by (group) (delta(gantry_broker_dead_letters{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"}[1h]) and on (pod) gantry_broker_followers{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"})\",\"legendFormat\":\"{{group}}\",\"refId\":\"A\"}],\"title\":\"Dead letters\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"What waits for its time, retries among it, by delay.\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"short\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":16,\"y\":35},\"id\":15,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"sum by (level, delay) (gantry_broker_delay_level_messages{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"})\",\"legendFormat\":\"{{delay}} (level {{level}})\",\"refId\":\"A\"}],\"title\":\"Delayed messages\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"The latest of the last minute or two.\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"s\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":0,\"y\":42},\"id\":16,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"gantry_broker_delayed_late_seconds{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"}\",\"legendFormat\":\"{{pod}}\",\"refId\":\"A\"}],\"title\":\"Delayed messages come late\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"Half messages that wait for their producer's verdict.\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"short\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":8,\"y\":42},\"id\":17,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"gantry_broker_open_transactions{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"}\",\"legendFormat\":\"{{pod}}\",\"refId\":\"A\"}],\"title\":\"Open transactions\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"After ten minutes most often no producer of its group is there.\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"s\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":16,\"y\":42},\"id\":18,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"gantry_broker_oldest_transaction_seconds{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-broker-.*\\\"}\",\"legendFormat\":\"{{pod}}\",\"refId\":\"A\"}],\"title\":\"Oldest open transaction\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"Mode Controller. While none leads, a master that fails is not replaced.\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"short\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":0,\"y\":49},\"id\":19,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"gantry_controller_leader{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-controller-.*\\\"}\",\"legendFormat\":\"{{pod}}\",\"refId\":\"A\"}],\"title\":\"Leading controller\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"1 while the group has a master that can acknowledge.\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"short\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":8,\"y\":49},\"id\":20,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"max by (group) (gantry_controller_group_writable{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-controller-.*\\\"})\",\"legendFormat\":\"{{group}}\",\"refId\":\"A\"}],\"title\":\"Writable groups\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"Members that can be elected, and members that send heartbeats.\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"short\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":16,\"y\":49},\"id\":21,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"max by (group) (gantry_controller_group_in_sync_members{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-controller-.*\\\"})\",\"legendFormat\":\"{{group}} in sync\",\"refId\":\"A\"},{\"expr\":\"max by (group) (gantry_controller_group_alive_members{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-controller-.*\\\"})\",\"legendFormat\":\"{{group}} alive\",\"refId\":\"B\"}],\"title\":\"Sync state sets\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"Failovers and switchovers within the last 15 minutes.\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"short\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":0,\"y\":56},\"id\":22,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"max by (group) (max_over_time(gantry_controller_group_epoch{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-controller-.*\\\"}[15m])) - min by (group) (min_over_time(gantry_controller_group_epoch{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-controller-.*\\\"}[15m]))\",\"legendFormat\":\"{{group}}\",\"refId\":\"A\"}],\"title\":\"Changes of master\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"Since the controllers started.\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"short\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":8,\"y\":56},\"id\":23,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"sum by (cause) (gantry_controller_elections_total{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-controller-.*\\\"})\",\"legendFormat\":\"{{cause}}\",\"refId\":\"A\"}],\"title\":\"Elections by cause\",\"type\":\"timeseries\"},{\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"description\":\"From missing a master until the next one could acknowledge.\",\"fieldConfig\":{\"defaults\":{\"min\":0,\"unit\":\"s\"},\"overrides\":[]},\"gridPos\":{\"h\":7,\"w\":8,\"x\":16,\"y\":56},\"id\":24,\"options\":{\"legend\":{\"displayMode\":\"list\",\"placement\":\"bottom\"}},\"targets\":[{\"expr\":\"max by (group) (gantry_controller_group_last_failover_seconds{namespace=\\\"$namespace\\\",pod=~\\\"$cluster-controller-.*\\\"})\",\"legendFormat\":\"{{group}}\",\"refId\":\"A\"}],\"title\":\"Duration of the last failover\",\"type\":\"timeseries\"}],\"refresh\":\"30s\",\"schemaVersion\":39,\"tags\":[\"gantry\",\"rocketmq\"],\"templating\":{\"list\":[{\"name\":\"datasource\",\"query\":\"prometheus\",\"type\":\"datasource\"},{\"current\":{\"text\":\"default\",\"value\":\"default\"},\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"name\":\"namespace\",\"query\":\"label_values(gantry_namesrv_brokers, namespace)\",\"refresh\":2,\"type\":\"query\"},{\"current\":{\"text\":\"orders\",\"value\":\"orders\"},\"datasource\":{\"type\":\"prometheus\",\"uid\":\"${datasource}\"},\"name\":\"cluster\",\"query\":\"label_values(gantry_namesrv_brokers{namespace=\\\"$namespace\\\"}, pod)\",\"refresh\":2,\"regex\":\"(.*)-namesrv-[0-9]+\",\"type\":\"query\"}]},\"time\":{\"from\":\"now-1h\",\"to\":\"now\"},\"title\":\"Gantry cluster default/orders\",\"uid\":\"gantry-74baa695\"}"
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: 89fb0b7d098c6e43
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: orders
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: "1.0.0"
    gantry.rs/cluster: orders
    grafana_dashboard: "1"
  name: orders-dashboards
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
    gantry.rs/contents: "{\"delivered\":0,\"innerUser\":null,\"member\":{\"issuer\":\"\",\"names\":[\"members.gantry.internal\"],\"trusted\":\"\",\"trustsFormer\":false,\"until\":1901232000,\"validityS\":7776000,\"version\":\"2048976000\"},\"posture\":{\"acl\":\"Enforce\",\"clientAuth\":\"None\",\"defaultPolicy\":\"Deny\",\"internal\":\"Required\",\"listeners\":{\"internal\":\"Required\"}},\"revision\":1893456000,\"server\":{\"issuer\":\"\",\"names\":[\"*.orders-broker-hl.default.svc.cluster.local\",\"*.orders-controller-hl.default.svc.cluster.local\",\"*.orders-namesrv-hl.default.svc.cluster.local\",\"10.96.108.215\",\"10.96.108.216\",\"10.96.108.217\",\"10.96.12.212\",\"10.96.169.119\",\"10.96.169.120\",\"10.96.169.121\",\"10.96.173.80\",\"10.96.173.81\",\"10.96.173.82\",\"10.96.177.41\",\"10.96.177.42\",\"10.96.177.43\",\"127.0.0.1\",\"localhost\",\"orders-namesrv\",\"orders-namesrv-0\",\"orders-namesrv-0.default\",\"orders-namesrv-0.default.svc\",\"orders-namesrv-0.default.svc.cluster.local\",\"orders-namesrv-1\",\"orders-namesrv-1.default\",\"orders-namesrv-1.default.svc\",\"orders-namesrv-1.default.svc.cluster.local\",\"orders-namesrv-2\",\"orders-namesrv-2.default\",\"orders-namesrv-2.default.svc\",\"orders-namesrv-2.default.svc.cluster.local\",\"orders-namesrv.default\",\"orders-namesrv.default.svc\",\"orders-namesrv.default.svc.cluster.local\"],\"trusted\":\"\",\"trustsFormer\":false,\"until\":1901232000,\"validityS\":7776000,\"version\":\"2048976000\"},\"superUser\":\"\",\"switching\":false}"
    gantry.rs/intent-hash: 9edf10f853a5133c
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
