# api-server: spec.brokers.storage.size: should match
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: size-in-other-units }
spec:
  brokers:
    storage: { size: 10GB }
