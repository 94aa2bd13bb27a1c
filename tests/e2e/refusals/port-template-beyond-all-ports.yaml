# operator InvalidSpec: spec.listeners[1].advertised.portTemplate: must produce a port from 1 to 65535
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: port-template-beyond-all-ports }
spec:
  listeners:
    - { name: internal, type: PodService, port: 10911 }
    - { name: out, type: Template, port: 20911, advertised: { hostTemplate: mq.example.com, portTemplate: "9{group}{ordinal}000" } }
  brokers:
    storage: { size: 10Gi }
