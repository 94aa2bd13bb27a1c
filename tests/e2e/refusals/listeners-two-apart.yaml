# api-server: spec.listeners: ports of listeners must differ, and not by 2
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: listeners-two-apart }
spec:
  listeners:
    - { name: internal, type: PodService, port: 10911 }
    - { name: out, type: NodePort, port: 10909 }
  brokers:
    storage: { size: 10Gi }
