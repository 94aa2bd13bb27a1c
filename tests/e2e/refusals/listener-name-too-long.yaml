# api-server: spec.listeners[1].name: may not be more than 12 bytes
# 1.30 api-server: spec.listeners[1].name: may not be longer than 12
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: listener-name-too-long }
spec:
  listeners:
    - { name: internal, type: PodService, port: 10911 }
    - { name: outsideworld7, type: NodePort, port: 20911 }
  brokers:
    storage: { size: 10Gi }
