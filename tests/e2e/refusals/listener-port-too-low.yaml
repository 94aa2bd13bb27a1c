# api-server: spec.listeners[1].port: should be greater than or equal to 1024
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: listener-port-too-low }
spec:
  listeners:
    - { name: internal, type: PodService, port: 10911 }
    - { name: out, type: NodePort, port: 80 }
  brokers:
    storage: { size: 10Gi }
