# api-server: spec.listeners[1].port: is taken by replication, health or administration; choose another
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: listener-on-the-port-of-replication }
spec:
  listeners:
    - { name: internal, type: PodService, port: 10911 }
    - { name: out, type: NodePort, port: 10912 }
  brokers:
    storage: { size: 10Gi }
