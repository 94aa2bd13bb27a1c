# operator InvalidSpec: spec.brokers.podTemplate.spec.containers[0].name: did you mean broker
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: container-misspelt }
spec:
  brokers:
    podTemplate: { spec: { containers: [ { name: gantry-broker, env: [ { name: TZ, value: UTC } ] } ] } }
    storage: { size: 10Gi }
