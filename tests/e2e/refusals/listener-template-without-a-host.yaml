# api-server: spec.listeners[1].advertised: a listener of type Template needs advertised.hostTemplate
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: listener-template-without-a-host }
spec:
  listeners:
    - { name: internal, type: PodService, port: 10911 }
    - { name: out, type: Template, port: 20911 }
  brokers:
    storage: { size: 10Gi }
