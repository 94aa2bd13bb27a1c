# operator InvalidSpec: spec.listeners[1].tls.mode: needs spec.tls, which configures the certificate issuer
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: listener-tls-without-an-issuer }
spec:
  version: 0.3.0
  listeners:
    - { name: internal, type: PodService, port: 10911 }
    - { name: out, type: NodePort, port: 20911, tls: { mode: Required } }
  brokers:
    storage: { size: 10Gi }
