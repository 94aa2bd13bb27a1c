# A cluster that requires TLS and credentials, with the topic of the application.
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
---
apiVersion: gantry.rs/v1
kind: RocketMQTopic
metadata:
  name: orders
spec:
  clusterRef:
    name: secured
  topicName: Orders
