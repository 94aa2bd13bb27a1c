# api-server: spec.listeners[1].name: should match
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: listener-name-with-capitals }
spec:
  listeners:
    - { name: internal, type: PodService, port: 10911 }
    - { name: Out, type: NodePort, port: 20911 }
  brokers:
    storage: { size: 10Gi }
