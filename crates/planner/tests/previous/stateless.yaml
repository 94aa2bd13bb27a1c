# Proxies, gateways and a console with everything that adds an object or a rule.
apiVersion: gantry.rs/v1alpha1
kind: RocketMQCluster
metadata: { name: mq }
spec:
  version: "0.3.0"
  nameServers: { replicas: 1 }
  brokers: { groups: 1, replicasPerGroup: 1, storage: { size: 10Gi } }
  listeners:
  - { name: internal, type: PodService, port: 10911, networkPolicyPeers: [{ podSelector: { matchLabels: { app: shop } } }] }
  proxy:
    enabled: true
    autoscaling: { min: 2, max: 8 }
    resources: { requests: { cpu: 500m } }
    service: { type: LoadBalancer }
  gateway: { enabled: true, networkPolicyPeers: [{ ipBlock: { cidr: 10.8.0.0/16 } }] }
  console: { enabled: true, hosts: [mq.example.com], serviceAccountName: gantry-console }
  monitoring: { prometheusRule: { enabled: true } }
