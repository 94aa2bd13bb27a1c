# A cluster with access control, a topic, a consumer group and a user: gantry up FILE, or kubectl apply -f FILE.
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: shop
spec:
  nameServers:
    replicas: 1
  brokers:
    groups: 2
    replicasPerGroup: 1
    autoCreateTopics: false
    storage:
      size: 20Gi
  acl:
    enabled: true
    superUserSecretRef:
      name: shop-admin
---
apiVersion: v1
kind: Secret
metadata:
  name: shop-admin
stringData:
  username: admin
  password: change-me
---
apiVersion: gantry.rs/v1
kind: RocketMQTopic
metadata:
  name: orders
spec:
  clusterRef:
    name: shop
  readQueues: 4
  writeQueues: 4
---
apiVersion: gantry.rs/v1
kind: RocketMQConsumerGroup
metadata:
  name: billing
spec:
  clusterRef:
    name: shop
  retry:
    maxTimes: 5
---
apiVersion: gantry.rs/v1
kind: RocketMQUser
metadata:
  name: checkout
spec:
  clusterRef:
    name: shop
  reclaimPolicy: Delete
  policies:
  - resource: Topic:orders
    actions: [Pub, Sub]
  - resource: Group:billing
    actions: [Sub]
  # gantry consume and gantry message read as this consumer group.
  - resource: Group:TOOLS_CONSUMER
    actions: [Sub]
