# api-server: spec.brokers.storage.fileReservedTime: should match
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: duration-in-words }
spec:
  brokers:
    storage: { size: 10Gi, fileReservedTime: 3 days }
