# operator InvalidSpec: spec.listeners[1].advertised.hostTemplate: {pod}
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: host-template-with-an-unknown-word }
spec:
  listeners:
    - { name: internal, type: PodService, port: 10911 }
    - { name: out, type: Template, port: 20911, advertised: { hostTemplate: "{name}.example.com" } }
  brokers:
    storage: { size: 10Gi }
