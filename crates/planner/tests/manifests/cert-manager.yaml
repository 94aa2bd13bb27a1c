# TLS from cert-manager outside, plain text inside, with access control and its alerts.
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edge }
spec:
  version: "1.0.0"
  nameServers: { replicas: 1 }
  brokers: { groups: 1, replicasPerGroup: 1, storage: { size: 10Gi } }
  listeners:
    - { name: internal, type: PodService, port: 10911 }
    - name: external
      type: LoadBalancer
      port: 20911
      advertised: { hostTemplate: "{pod}.mq.example.com" }
      tls: { mode: Required }
  tls: { issuer: { type: CertManager, issuerRef: { kind: ClusterIssuer, name: company-ca } } }
  acl: { enabled: true, superUserSecretRef: { name: admin } }
  monitoring: { prometheusRule: { enabled: true } }
