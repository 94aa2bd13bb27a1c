# api-server: spec.listeners: only one listener may have type HostNetwork
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: listeners-two-on-the-host }
spec:
  listeners:
    - { name: internal, type: PodService, port: 10911 }
    - { name: a, type: HostNetwork, port: 20911 }
    - { name: b, type: HostNetwork, port: 21911 }
  brokers:
    storage: { size: 10Gi }
