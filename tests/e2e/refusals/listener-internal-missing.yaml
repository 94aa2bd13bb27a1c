# api-server: spec.listeners: one listener must be named internal and have type PodIP, PodService, NodeLocal or HostNetwork
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: listener-internal-missing }
spec:
  listeners:
    - { name: out, type: NodePort, port: 20911 }
  brokers:
    storage: { size: 10Gi }
