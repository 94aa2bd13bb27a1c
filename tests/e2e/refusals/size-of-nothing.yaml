# operator InvalidSpec: spec.brokers.storage.size: must be more than 0
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: size-of-nothing }
spec:
  brokers:
    storage: { size: "0" }
