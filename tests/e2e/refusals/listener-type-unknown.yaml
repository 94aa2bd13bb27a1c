# api-server: spec.listeners[1].type: supported values: "PodIP", "PodService", "NodePort", "LoadBalancer", "HostNetwork", "Template"
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: listener-type-unknown }
spec:
  listeners:
    - { name: internal, type: PodService, port: 10911 }
    - { name: out, type: Ingress, port: 20911 }
  brokers:
    storage: { size: 10Gi }
