# operator InvalidSpec: spec.brokers.podTemplate.spec.hostNetworks: is not a field that Kubernetes knows here; remove it
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: pod-template-with-an-unknown-field }
spec:
  brokers:
    podTemplate: { spec: { hostNetworks: true } }
    storage: { size: 10Gi }
