# operator InvalidSpec: spec.image.prefix: with a slash at the end
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: image-prefix-without-a-slash }
spec:
  image: { prefix: registry.example.com }
  brokers:
    storage: { size: 10Gi }
