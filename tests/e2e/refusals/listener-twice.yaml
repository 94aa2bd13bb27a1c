# api-server: spec.listeners[1]: Duplicate value
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: listener-twice }
spec:
  listeners:
    - { name: internal, type: PodService, port: 10911 }
    - { name: internal, type: PodIP, port: 20911 }
  brokers:
    storage: { size: 10Gi }
