# operator InvalidSpec: spec.brokers.podTemplate.spec.containers[0].name: needs an image
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: container-without-an-image }
spec:
  brokers:
    podTemplate: { spec: { containers: [ { name: side } ] } }
    storage: { size: 10Gi }
