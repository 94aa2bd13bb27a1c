apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/intent-hash: be620c441150b005
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
  name: outside-internal
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 326be0a2abc9670d
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: namesrv
  name: outside-namesrv-hl
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
spec:
  clusterIP: None
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  - name: node
    port: 9877
    protocol: TCP
    targetPort: 9877
  - name: balancer
    port: 9878
    protocol: TCP
    targetPort: 9878
  - name: named
    port: 19876
    protocol: TCP
    targetPort: 19876
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: outside
    gantry.rs/component: namesrv
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 7c20d30cda1ac7d6
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: namesrv
  name: outside-namesrv
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  - name: node
    port: 9877
    protocol: TCP
    targetPort: 9877
  - name: balancer
    port: 9878
    protocol: TCP
    targetPort: 9878
  - name: named
    port: 19876
    protocol: TCP
    targetPort: 19876
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: outside
    gantry.rs/component: namesrv
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 98112a987767f20e
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: namesrv
  name: outside-namesrv-0
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: internal
    port: 9876
    protocol: TCP
    targetPort: 9876
  - name: node
    port: 9877
    protocol: TCP
    targetPort: 9877
  - name: balancer
    port: 9878
    protocol: TCP
    targetPort: 9878
  - name: named
    port: 19876
    protocol: TCP
    targetPort: 19876
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: outside
    statefulset.kubernetes.io/pod-name: outside-namesrv-0
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: c2017f4f7368edb2
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: namesrv
  name: outside-namesrv-0-node
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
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
    gantry.rs/cluster: outside
    statefulset.kubernetes.io/pod-name: outside-namesrv-0
  type: NodePort
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    external-dns/hostname: outside-namesrv-0.mq.example.com
    gantry.rs/intent-hash: 9ffc8dfbecd6c1d3
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: namesrv
  name: outside-namesrv-0-balancer
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
spec:
  externalTrafficPolicy: Local
  loadBalancerClass: example.com/internal
  loadBalancerSourceRanges:
  - 203.0.113.0/24
  ports:
  - name: remoting
    port: 9878
    protocol: TCP
    targetPort: 9878
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: outside
    statefulset.kubernetes.io/pod-name: outside-namesrv-0
  type: LoadBalancer
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: e476e4d641dbdc62
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: namesrv
  name: outside-namesrv-0-named
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: remoting
    port: 19876
    protocol: TCP
    targetPort: 19876
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: outside
    statefulset.kubernetes.io/pod-name: outside-namesrv-0
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 5a5c8f0b96937ea5
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: broker
  name: outside-broker-hl
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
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
    gantry.rs/cluster: outside
    gantry.rs/component: broker
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 60b752b4718b632a
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: outside-broker-0-0
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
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
    gantry.rs/cluster: outside
    statefulset.kubernetes.io/pod-name: outside-broker-0-0
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 6dacbb42df861d0c
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: outside-broker-0-0-node
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
spec:
  externalTrafficPolicy: Local
  ports:
  - name: remoting
    nodePort: 30100
    port: 20911
    protocol: TCP
    targetPort: 10910
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: outside
    statefulset.kubernetes.io/pod-name: outside-broker-0-0
  type: NodePort
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    external-dns/hostname: outside-broker-0-0.mq.example.com
    gantry.rs/intent-hash: 07416384038b5c8e
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: outside-broker-0-0-balancer
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
spec:
  externalTrafficPolicy: Local
  loadBalancerClass: example.com/internal
  loadBalancerSourceRanges:
  - 203.0.113.0/24
  ports:
  - name: remoting
    port: 21911
    protocol: TCP
    targetPort: 10910
  - name: fast
    port: 21909
    protocol: TCP
    targetPort: 10910
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: outside
    statefulset.kubernetes.io/pod-name: outside-broker-0-0
  type: LoadBalancer
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: bf1e5ac683722fae
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: outside-broker-0-0-named
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: remoting
    port: 22911
    protocol: TCP
    targetPort: 10910
  - name: fast
    port: 22909
    protocol: TCP
    targetPort: 10910
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: outside
    statefulset.kubernetes.io/pod-name: outside-broker-0-0
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 5124ed6c05b737bc
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: outside-broker-0-1
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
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
    gantry.rs/cluster: outside
    statefulset.kubernetes.io/pod-name: outside-broker-0-1
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 56a160a13f942bd9
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: outside-broker-0-1-node
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
spec:
  externalTrafficPolicy: Local
  ports:
  - name: remoting
    nodePort: 30101
    port: 20911
    protocol: TCP
    targetPort: 10910
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: outside
    statefulset.kubernetes.io/pod-name: outside-broker-0-1
  type: NodePort
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    external-dns/hostname: outside-broker-0-1.mq.example.com
    gantry.rs/intent-hash: 21eca6d855312113
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: outside-broker-0-1-balancer
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
spec:
  externalTrafficPolicy: Local
  loadBalancerClass: example.com/internal
  loadBalancerSourceRanges:
  - 203.0.113.0/24
  ports:
  - name: remoting
    port: 21911
    protocol: TCP
    targetPort: 10910
  - name: fast
    port: 21909
    protocol: TCP
    targetPort: 10910
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: outside
    statefulset.kubernetes.io/pod-name: outside-broker-0-1
  type: LoadBalancer
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: d19ef259cc00a590
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: outside-broker-0-1-named
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: remoting
    port: 22911
    protocol: TCP
    targetPort: 10910
  - name: fast
    port: 22909
    protocol: TCP
    targetPort: 10910
  publishNotReadyAddresses: true
  selector:
    gantry.rs/cluster: outside
    statefulset.kubernetes.io/pod-name: outside-broker-0-1
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    gantry.rs/intent-hash: 9fb68a4a2c9a91e5
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: outside-broker-0-master
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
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
  publishNotReadyAddresses: false
  selector:
    gantry.rs/cluster: outside
    statefulset.kubernetes.io/pod-name: outside-broker-0-0
  type: ClusterIP
---
apiVersion: v1
data:
  outside-namesrv-0.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    listenerPorts=node=9877,balancer=9878,named=19876
    logFormat=text
    logLevel=warn
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=outside-namesrv.messaging.svc.example.local:9876
  outside-namesrv-1.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    listenerPorts=node=9877,balancer=9878,named=19876
    logFormat=text
    logLevel=warn
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=outside-namesrv.messaging.svc.example.local:9876
  outside-namesrv-2.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    listenerPorts=node=9877,balancer=9878,named=19876
    logFormat=text
    logLevel=warn
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=outside-namesrv.messaging.svc.example.local:9876
  outside-namesrv-3.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    listenerPorts=node=9877,balancer=9878,named=19876
    logFormat=text
    logLevel=warn
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=outside-namesrv.messaging.svc.example.local:9876
  outside-namesrv-4.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    listenerPorts=node=9877,balancer=9878,named=19876
    logFormat=text
    logLevel=warn
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=outside-namesrv.messaging.svc.example.local:9876
  outside-namesrv-5.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    listenerPorts=node=9877,balancer=9878,named=19876
    logFormat=text
    logLevel=warn
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=outside-namesrv.messaging.svc.example.local:9876
  outside-namesrv-6.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    listenerPorts=node=9877,balancer=9878,named=19876
    logFormat=text
    logLevel=warn
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=outside-namesrv.messaging.svc.example.local:9876
  outside-namesrv-7.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    listenerPorts=node=9877,balancer=9878,named=19876
    logFormat=text
    logLevel=warn
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=outside-namesrv.messaging.svc.example.local:9876
  outside-namesrv-8.properties: |
    aclFile=/etc/gantry/access/acl.properties
    bindAddress=0.0.0.0
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    kvConfigPath=/data/kvConfig.json
    listenPort=9876
    listenerPorts=node=9877,balancer=9878,named=19876
    logFormat=text
    logLevel=warn
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-namesrv.properties
    warmUpMillis=10000
    warmUpPeers=outside-namesrv.messaging.svc.example.local:9876
immutable: true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: 6f5bbbde676d5121
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: namesrv
  name: outside-namesrv-9f30b7e1
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  clusterName: outside
  namesrvAddr: outside-namesrv-0.messaging.svc:9876
  namesrvAddr.balancer: 203.0.113.124:9878
  namesrvAddr.ips: 10.96.36.25:9876
  namesrvAddr.named: outside-namesrv-0.a.example.com:19876
  namesrvAddr.node: 192.168.0.7:31951
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: ba785504e3c120cb
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
  name: outside-client
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: ea6765f94565edae
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: namesrv
  name: outside-namesrv
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ingress:
  - from:
    - podSelector:
        matchLabels:
          mq: client
    - podSelector:
        matchLabels:
          gantry.rs/cluster: outside
          gantry.rs/component: broker
    - podSelector:
        matchLabels:
          gantry.rs/cluster: outside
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
        cidr: 10.0.0.0/8
    - podSelector:
        matchLabels:
          gantry.rs/cluster: outside
          gantry.rs/component: broker
    - podSelector:
        matchLabels:
          gantry.rs/cluster: outside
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
  - from:
    - ipBlock:
        cidr: 203.0.113.0/24
    - podSelector:
        matchLabels:
          gantry.rs/cluster: outside
          gantry.rs/component: broker
    - podSelector:
        matchLabels:
          gantry.rs/cluster: outside
          gantry.rs/component: namesrv
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: gantry-system
      podSelector:
        matchLabels:
          app.kubernetes.io/name: gantry-operator
    ports:
    - port: 9878
      protocol: TCP
  - from:
    - ipBlock:
        cidr: 198.51.100.0/24
    - podSelector:
        matchLabels:
          gantry.rs/cluster: outside
          gantry.rs/component: broker
    - podSelector:
        matchLabels:
          gantry.rs/cluster: outside
          gantry.rs/component: namesrv
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: gantry-system
      podSelector:
        matchLabels:
          app.kubernetes.io/name: gantry-operator
    ports:
    - port: 19876
      protocol: TCP
  - ports:
    - port: 5557
      protocol: TCP
  podSelector:
    matchLabels:
      gantry.rs/cluster: outside
      gantry.rs/component: namesrv
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    gantry.rs/intent-hash: 088b3b2d28b459b7
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: outside-broker-0
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ingress:
  - from:
    - podSelector:
        matchLabels:
          mq: client
    - ipBlock:
        cidr: 10.0.0.0/8
    - ipBlock:
        cidr: 203.0.113.0/24
    - ipBlock:
        cidr: 198.51.100.0/24
    - podSelector:
        matchLabels:
          gantry.rs/cluster: outside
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
          gantry.rs/cluster: outside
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
      gantry.rs/cluster: outside
      gantry.rs/component: broker
      gantry.rs/group: "0"
  policyTypes:
  - Ingress
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    gantry.rs/intent-hash: 0f8f1db4f71a67a6
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: broker
  name: outside-broker
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      gantry.rs/cluster: outside
      gantry.rs/component: broker
  unhealthyPodEvictionPolicy: IfHealthyBudget
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: 80e27453719bb395
  labels:
    app.kubernetes.io/component: namesrv
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: namesrv
  name: outside-namesrv
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
spec:
  podManagementPolicy: Parallel
  replicas: 1
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      gantry.rs/cluster: outside
      gantry.rs/component: namesrv
  serviceName: outside-namesrv-hl
  template:
    metadata:
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
        gantry.rs/template-hash: 4eefddac9b76e810
      labels:
        app.kubernetes.io/component: namesrv
        app.kubernetes.io/instance: outside
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: 1.0.0_build.7
        gantry.rs/cluster: outside
        gantry.rs/component: namesrv
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: topology.kubernetes.io/zone
                operator: In
                values:
                - a
                - b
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
        image: registry.example.com/mq/gantry-namesrv:1.0.0_build.7
        imagePullPolicy: Always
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
          name: mq-node
          protocol: TCP
        - containerPort: 9878
          name: mq-balancer
          protocol: TCP
        - containerPort: 19876
          name: mq-named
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
            memory: 256Mi
          requests:
            cpu: 25m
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
      imagePullSecrets:
      - name: registry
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
      volumes:
      - configMap:
          name: outside-namesrv-9f30b7e1
        name: static
      - emptyDir: {}
        name: data
      - name: gantry-access
        secret:
          secretName: outside-access
  updateStrategy:
    type: OnDelete
---
apiVersion: v1
data:
  outside-broker-0-0.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=outside
    brokerId=0
    brokerName=outside-broker-0
    drainTimeoutMillis=90000
    haListenPort=10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=text
    maxMessageSize=8MiB
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
    workerThreads=2
  outside-broker-0-1.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=outside
    brokerId=1
    brokerName=outside-broker-0
    drainTimeoutMillis=90000
    haListenPort=10912
    haMasterAddress=outside-broker-0-0.outside-broker-hl.messaging.svc.example.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=text
    maxMessageSize=8MiB
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
    workerThreads=2
  outside-broker-0-2.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=outside
    brokerId=2
    brokerName=outside-broker-0
    drainTimeoutMillis=90000
    haListenPort=10912
    haMasterAddress=outside-broker-0-0.outside-broker-hl.messaging.svc.example.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=text
    maxMessageSize=8MiB
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
    workerThreads=2
  outside-broker-0-3.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=outside
    brokerId=3
    brokerName=outside-broker-0
    drainTimeoutMillis=90000
    haListenPort=10912
    haMasterAddress=outside-broker-0-0.outside-broker-hl.messaging.svc.example.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=text
    maxMessageSize=8MiB
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
    workerThreads=2
  outside-broker-0-4.properties: |
    aclFile=/etc/gantry/access/acl.properties
    adminPort=5558
    adminTokenFile=/etc/gantry/internal/token
    bindAddress=0.0.0.0
    brokerClusterName=outside
    brokerId=4
    brokerName=outside-broker-0
    drainTimeoutMillis=90000
    haListenPort=10912
    haMasterAddress=outside-broker-0-0.outside-broker-hl.messaging.svc.example.local:10912
    healthPort=5557
    innerUserFile=/etc/gantry/access/inner-users
    listenPort=10911
    logFormat=text
    maxMessageSize=8MiB
    secureListenPort=10910
    superUserFile=/etc/gantry/access/super-users
    tls.config.file=/etc/gantry/access/tls-broker.properties
    workerThreads=2
immutable: true
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: f1a28915281f80db
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: outside-broker-0-7103ea31
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
data:
  outside-broker-0-0.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.73.229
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
    listeners=internal=10.96.73.229:10911,node=192.168.0.7:30100,balancer=203.0.113.8:21911,named=outside-broker-0-0.a.example.com:40000
    logLevel=warn
    namesrvAddr=outside-namesrv-0.outside-namesrv-hl.messaging.svc.example.local:9876
    slaveReadEnable=true
    slaveTimeout=1500
  outside-broker-0-1.properties: |
    autoCreateSubscriptionGroup=true
    autoCreateTopicEnable=false
    brokerIP1=10.96.73.230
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
    listeners=internal=10.96.73.230:10911,node=192.168.0.7:30101,balancer=203.0.113.179:21911,named=outside-broker-0-1.a.example.com:40100
    logLevel=warn
    namesrvAddr=outside-namesrv-0.outside-namesrv-hl.messaging.svc.example.local:9876
    slaveReadEnable=true
    slaveTimeout=1500
kind: ConfigMap
metadata:
  annotations:
    gantry.rs/intent-hash: dc24223ec8b6d044
    gantry.rs/name-servers-since: "2030-01-01T00:00:00Z"
    gantry.rs/permission-since: "2030-01-01T00:00:00Z"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: outside-broker-0-live
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    gantry.rs/intent-hash: 911e527b3104cf89
    gantry.rs/requested: "{\"attributesClass\":\"gold\",\"size\":\"50Gi\",\"storageClass\":\"fast\"}"
  labels:
    app.kubernetes.io/component: broker
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    gantry.rs/component: broker
    gantry.rs/group: "0"
  name: outside-broker-0
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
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
      gantry.rs/cluster: outside
      gantry.rs/component: broker
      gantry.rs/group: "0"
  serviceName: outside-broker-hl
  template:
    metadata:
      annotations:
        gantry.rs/template-hash: 4fce444d6209516d
        team: mq
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: outside
        app.kubernetes.io/managed-by: gantry-operator
        app.kubernetes.io/name: gantry
        app.kubernetes.io/version: 1.0.0_build.7
        gantry.rs/cluster: outside
        gantry.rs/component: broker
        gantry.rs/group: "0"
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: arch
                operator: In
                values:
                - amd64
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  gantry.rs/cluster: outside
                  gantry.rs/component: broker
              topologyKey: kubernetes.io/hostname
            weight: 50
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                gantry.rs/cluster: outside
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
        - name: TZ
          value: UTC
        image: registry.example.com/mq/gantry-broker:1.0.0_build.7
        imagePullPolicy: Always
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
            memory: 4Gi
          requests:
            cpu: "1"
            memory: 2Gi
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
      imagePullSecrets:
      - name: registry
      nodeSelector:
        disk: nvme
      priorityClassName: high
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: mq
      terminationGracePeriodSeconds: 180
      tolerations:
      - key: mq
        operator: Exists
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            gantry.rs/cluster: outside
            gantry.rs/component: broker
            gantry.rs/group: "0"
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - configMap:
          name: outside-broker-0-7103ea31
        name: static
      - configMap:
          name: outside-broker-0-live
        name: live
      - name: internal
        secret:
          items:
          - key: token
            path: token
          secretName: outside-internal
      - name: gantry-access
        secret:
          secretName: outside-access
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      annotations:
        gantry.rs/cluster-uid: 11111111-2222-3333-4444-555555555555
      labels:
        gantry.rs/cluster: outside
        gantry.rs/component: broker
        gantry.rs/group: "0"
      name: data
    spec:
      accessModes:
      - ReadWriteOncePod
      resources:
        requests:
          storage: 50Gi
      storageClassName: fast
      volumeAttributesClassName: gold
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  annotations:
    gantry.rs/intent-hash: cc0eb48d18af1974
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
    release: prometheus
  name: outside
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
spec:
  podMetricsEndpoints:
  - interval: 30s
    path: /metrics
    port: health
  selector:
    matchLabels:
      gantry.rs/cluster: outside
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  annotations:
    gantry.rs/intent-hash: 217da583737f2f98
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
  name: outside
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
spec:
  groups:
  - name: gantry
    rules:
    - alert: GantryMemberNotReady
      annotations:
        description: "`gantry explain outside` says why the pod does not run. A pod on a lost node restarts when the node returns, or when you delete the node from Kubernetes."
        runbook: docs/troubleshooting.md#membernotready
        runbook_url: docs/troubleshooting.md#membernotready
        summary: "{{ $labels.pod }} is not ready; see kubectl gantry explain"
      expr: >-
        kube_pod_status_ready{namespace="messaging",pod=~"outside-namesrv-[0-9]+|outside-broker-[0-9]+-[0-9]+",condition="true"} == 0
      for: 5m
      labels:
        namespace: messaging
        rocketmq_cluster: outside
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
        gantry_broker_writes_refused{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+"} == 1
      for: 1m
      labels:
        namespace: messaging
        rocketmq_cluster: outside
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
        max_over_time(gantry_broker_disk_used_percent{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+"}[15m]) >= 85
      for: 0s
      labels:
        namespace: messaging
        rocketmq_cluster: outside
        severity: warning
    - alert: GantrySlaveOutOfSync
      annotations:
        description: "Wait: the slave catches up automatically, and `gantry status outside` shows its lag. If the lag does not fall, its disk or network is slower than the producers, or `brokers.replication.catchUpBytesPerSecond` is too low."
        runbook: docs/troubleshooting.md#replicaoutofsync
        runbook_url: docs/troubleshooting.md#replicaoutofsync
        summary: "{{ $labels.pod }} does not have all of its master's messages; see kubectl gantry status"
      expr: >-
        gantry_broker_slave_connected{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+"} == 0 or gantry_broker_slave_lag_seconds{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+"} > 60
      for: 15m
      labels:
        namespace: messaging
        rocketmq_cluster: outside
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
        (delta(gantry_broker_dead_letters{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+"}[15m]) and on (pod)
        gantry_broker_followers{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+"}) > 0
      for: 0s
      labels:
        namespace: messaging
        rocketmq_cluster: outside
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
        (last_over_time(gantry_broker_deleted_unread_timestamp_seconds{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+"}[5m])) <
        3600
      for: 0s
      labels:
        namespace: messaging
        rocketmq_cluster: outside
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
        (last_over_time(gantry_broker_log_held{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+"}[5m])) > 0
      for: 0s
      labels:
        namespace: messaging
        rocketmq_cluster: outside
        severity: warning
    - alert: GantryConsumerLag
      annotations:
        description: "`gantry group describe GROUP` shows the lag and the consumer of each queue. If no consumer is connected, start the application. If all queues are behind, add consumers. If one queue is behind, look for a blocked handler in its consumer. With gRPC or POP consumers, also look for a message that keeps failing: it ages while it waits for its retry. Delete an unused consumer group with `gantry group delete GROUP`, and silence the alert for a consumer group or topic that is behind on purpose."
        runbook: docs/troubleshooting.md#consumerlag
        runbook_url: docs/troubleshooting.md#consumerlag
        summary: "{{ $labels.group }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}; see gantry group describe {{ $labels.group }}"
      expr: >-
        max by (group, topic)
        (last_over_time(gantry_broker_consumer_lag_seconds{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+"}[5m])) > 300
      for: 10m
      labels:
        namespace: messaging
        rocketmq_cluster: outside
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
        (increase(gantry_broker_failed_messages_total{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+"}[5m])) > 10 and sum by (group)
        (increase(gantry_broker_failed_messages_total{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+"}[5m])) > 0.9 * sum by (group) (increase(gantry_broker_consumed_messages_total{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+"}[5m]))
      for: 10m
      labels:
        namespace: messaging
        rocketmq_cluster: outside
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
        gantry_broker_oldest_transaction_seconds{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+"} > 600 or increase(gantry_broker_transactions_given_up_total{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+"}[15m]) > 0
      for: 0s
      labels:
        namespace: messaging
        rocketmq_cluster: outside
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
        gantry_broker_delayed_late_seconds{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+"} > 60
      for: 5m
      labels:
        namespace: messaging
        rocketmq_cluster: outside
        severity: warning
    - alert: GantryPossibleLoss
      annotations:
        description: "Have producers resend what they sent shortly before the time in the message. Keep the former master's volume, and copy its `set-aside` directory: it has the truncated messages."
        runbook: docs/troubleshooting.md#possibleloss
        runbook_url: docs/troubleshooting.md#possibleloss
        summary: "{{ $labels.pod }} has truncated confirmed messages and set them aside"
      expr: >-
        gantry_broker_attention{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+",reason="PossibleLoss"} == 1
      for: 0s
      labels:
        namespace: messaging
        rocketmq_cluster: outside
        severity: critical
    - alert: GantryLogDamaged
      annotations:
        description: "If the broker group has other replicas, start them: the broker repairs the damage automatically from one of them. If no replica has a good copy, let each consumer group read up to the named messages, then skip them with `gantry group reset GROUP --topic TOPIC --broker BROKER --queue QUEUE --to OFFSET`. OFFSET is the last named offset plus one."
        runbook: docs/troubleshooting.md#logdamaged
        runbook_url: docs/troubleshooting.md#logdamaged
        summary: "{{ $labels.pod }} has unreadable messages and has found no good copy yet"
      expr: >-
        gantry_broker_attention{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+",reason="LogDamaged"} == 1
      for: 0s
      labels:
        namespace: messaging
        rocketmq_cluster: outside
        severity: critical
    - alert: GantryDiskFailing
      annotations:
        description: >-
          Check the volume and the kernel log of its node. To replace the disk while
          another replica is in sync, run `gantry replace-store outside POD --yes`, then delete
          the pod and its volume claim.
        runbook: docs/troubleshooting.md#diskfailing
        runbook_url: docs/troubleshooting.md#diskfailing
        summary: writes to the disk of {{ $labels.pod }} fail or hang
      expr: >-
        gantry_broker_attention{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+",reason="DiskFailing"} == 1
      for: 0s
      labels:
        namespace: messaging
        rocketmq_cluster: outside
        severity: critical
    - alert: GantryTableDamaged
      annotations:
        description: "Start the broker group's other replicas and restart this broker: it copies the table from one of them. Without another replica, create the missing entries again, then remove the file that the message names."
        runbook: docs/troubleshooting.md#tabledamaged
        runbook_url: docs/troubleshooting.md#tabledamaged
        summary: a metadata table of {{ $labels.pod }} is damaged
      expr: >-
        gantry_broker_attention{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+",reason="TableDamaged"} == 1
      for: 0s
      labels:
        namespace: messaging
        rocketmq_cluster: outside
        severity: critical
    - alert: GantryLogIncomplete
      annotations:
        description: "Free or add disk space: the replica then copies the segments automatically. If the reason persists, make the replica copy the whole log: run `gantry replace-store outside POD --yes`, then delete the pod and its volume claim."
        runbook: docs/troubleshooting.md#logincomplete
        runbook_url: docs/troubleshooting.md#logincomplete
        summary: "{{ $labels.pod }} lacks old segments that its master has"
      expr: >-
        gantry_broker_attention{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+",reason="LogIncomplete"} == 1
      for: 5m
      labels:
        namespace: messaging
        rocketmq_cluster: outside
        severity: warning
    - alert: GantryClockSkew
      annotations:
        description: Check time synchronization (NTP) on the node of the pod that the message names.
        runbook: docs/troubleshooting.md#clockskew
        runbook_url: docs/troubleshooting.md#clockskew
        summary: the clock of {{ $labels.pod }} is or was wrong
      expr: >-
        gantry_broker_attention{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+",reason="ClockSkew"} == 1
      for: 5m
      labels:
        namespace: messaging
        rocketmq_cluster: outside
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
        gantry_broker_attention{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+",reason="ConnectionLimit"} == 1
      for: 5m
      labels:
        namespace: messaging
        rocketmq_cluster: outside
        severity: warning
    - alert: GantryTableNearLimit
      annotations:
        description: "Delete unused topics and consumer groups, or raise the setting that the message names in `brokers.config`: `maxTopics`, `maxTotalQueues`, `maxConsumerGroups`, `maxConsumerOffsets` or `maxAttributeBytes`."
        runbook: docs/troubleshooting.md#tablenearlimit
        runbook_url: docs/troubleshooting.md#tablenearlimit
        summary: a metadata table of {{ $labels.pod }} is nearly full
      expr: >-
        gantry_broker_attention{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+",reason="TableNearLimit"} == 1
      for: 5m
      labels:
        namespace: messaging
        rocketmq_cluster: outside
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
        gantry_broker_attention{namespace="messaging",pod=~"outside-broker-[0-9]+-[0-9]+",reason!~"PossibleLoss|LogDamaged|DiskFailing|TableDamaged|LogIncomplete|ClockSkew|ConnectionLimit|TableNearLimit|DeadLetters|DeletedUnread|LogHeld|LogRepaired|StoragePressure|TransactionsUndecided"} == 1
      for: 5m
      labels:
        namespace: messaging
        rocketmq_cluster: outside
        severity: warning
    - alert: GantryCertificateExpiring
      annotations:
        description: >-
          With issuer `Secret`, put a new certificate into your Secret. With
          `CertManager`, see `kubectl describe certificate outside-tls`. With any issuer, the operator
          must be running and the cluster not paused.
        runbook: docs/troubleshooting.md#expiring
        runbook_url: docs/troubleshooting.md#expiring
        summary: >-
          the {{ $labels.certificate }} certificate of {{ $labels.pod }} expires in {{
          $value | humanizeDuration }}
      expr: >-
        (gantry_certificate_not_after_seconds{namespace="messaging",pod=~"outside-(broker|controller|namesrv|proxy)-.+"} > 0) - time() < 1296000
      for: 1m
      labels:
        namespace: messaging
        rocketmq_cluster: outside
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
        sum(increase(gantry_refused_requests_total{namespace="messaging",pod=~"outside-(broker|controller|namesrv|proxy)-.+",reason="signature"}[5m])) > 0
      for: 10m
      labels:
        namespace: messaging
        rocketmq_cluster: outside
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
        (increase(gantry_quota_rejections_total{namespace="messaging",pod=~"outside-(broker|controller|namesrv|proxy)-.+"}[5m])) > 0
      for: 15m
      labels:
        namespace: messaging
        rocketmq_cluster: outside
        severity: warning
    - alert: GantryNoNameServer
      annotations:
        description: "`gantry explain outside` says why their pods do not run."
        runbook: docs/troubleshooting.md#nonameserver
        runbook_url: docs/troubleshooting.md#nonameserver
        summary: "no name server of messaging/outside is ready: clients find no routes"
      expr: >-
        (sum(kube_pod_status_ready{namespace="messaging",pod=~"outside-namesrv-[0-9]+",condition="true"}) or vector(0)) == 0
      for: 1m
      labels:
        namespace: messaging
        rocketmq_cluster: outside
        severity: critical
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/contents: "2048976000"
    gantry.rs/intent-hash: 20af2fa2762bcacf
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
  name: outside-ca
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/contents: "2048976000"
    gantry.rs/intent-hash: 7550da0556816185
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
  name: outside-members-ca
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/contents: "{\"delivered\":0,\"innerUser\":null,\"member\":{\"issuer\":\"\",\"names\":[\"members.gantry.internal\"],\"trusted\":\"\",\"trustsFormer\":false,\"until\":1901232000,\"validityS\":7776000,\"version\":\"2048976000\"},\"posture\":{\"acl\":\"Enforce\",\"clientAuth\":\"None\",\"defaultPolicy\":\"Deny\",\"internal\":\"Required\",\"listeners\":{\"balancer\":\"Required\",\"internal\":\"Permissive\",\"named\":\"Required\",\"node\":\"Required\"}},\"revision\":1893456000,\"server\":{\"issuer\":\"\",\"names\":[\"*.outside-broker-hl.messaging.svc.example.local\",\"*.outside-controller-hl.messaging.svc.example.local\",\"*.outside-namesrv-hl.messaging.svc.example.local\",\"10.96.130.113\",\"10.96.36.25\",\"10.96.73.229\",\"10.96.73.230\",\"10.96.93.172\",\"127.0.0.1\",\"192.168.0.7\",\"203.0.113.124\",\"203.0.113.179\",\"203.0.113.8\",\"localhost\",\"outside-broker-0-0.a.example.com\",\"outside-broker-0-1.a.example.com\",\"outside-broker-0-master\",\"outside-broker-0-master.messaging\",\"outside-broker-0-master.messaging.svc\",\"outside-broker-0-master.messaging.svc.example.local\",\"outside-namesrv\",\"outside-namesrv-0\",\"outside-namesrv-0.a.example.com\",\"outside-namesrv-0.messaging\",\"outside-namesrv-0.messaging.svc\",\"outside-namesrv-0.messaging.svc.example.local\",\"outside-namesrv.messaging\",\"outside-namesrv.messaging.svc\",\"outside-namesrv.messaging.svc.example.local\"],\"trusted\":\"\",\"trustsFormer\":false,\"until\":1901232000,\"validityS\":7776000,\"version\":\"2048976000\"},\"superUser\":null,\"switching\":false}"
    gantry.rs/intent-hash: e93586377f5dfd39
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
  name: outside-access
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/intent-hash: 3861ee5eabd74cb8
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
  name: outside-admin
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
---
apiVersion: v1
kind: Secret
metadata:
  annotations:
    gantry.rs/intent-hash: 15bf0ebf00cfc53a
  labels:
    app.kubernetes.io/component: cluster
    app.kubernetes.io/instance: outside
    app.kubernetes.io/managed-by: gantry-operator
    app.kubernetes.io/name: gantry
    app.kubernetes.io/version: 1.0.0_build.7
    gantry.rs/cluster: outside
  name: outside-app
  namespace: messaging
  ownerReferences:
  - apiVersion: gantry.rs/v1
    blockOwnerDeletion: true
    controller: true
    kind: RocketMQCluster
    name: outside
    uid: 11111111-2222-3333-4444-555555555555
type: Opaque
