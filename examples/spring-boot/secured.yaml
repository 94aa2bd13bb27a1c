# A cluster that requires TLS and credentials, with the topic and the user of the application. The passwords are for trials only.
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: secured
spec:
  nameServers:
    replicas: 1
  brokers:
    groups: 1
    replicasPerGroup: 1
    storage:
      size: 4Gi
  listeners:
    - { name: internal, type: PodService, port: 10911, tls: { mode: Required } }
  tls:
    internal: Required
  acl:
    enabled: true
    superUserSecretRef:
      name: admin
---
apiVersion: v1
kind: Secret
metadata:
  name: admin
stringData:
  username: admin
  password: change-me-too
---
apiVersion: v1
kind: Secret
metadata:
  name: shop-password
stringData:
  password: change-me
---
apiVersion: gantry.rs/v1
kind: RocketMQTopic
metadata:
  name: orders
spec:
  clusterRef:
    name: secured
  topicName: Orders
---
apiVersion: gantry.rs/v1
kind: RocketMQUser
metadata:
  name: shop
spec:
  clusterRef:
    name: secured
  password:
    secretRef:
      name: shop-password
  policies:
    - resource: Topic:Orders
      actions: [Pub, Sub]
    - resource: Group:billing
      actions: [Sub]
