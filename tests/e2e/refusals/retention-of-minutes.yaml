# operator InvalidSpec: spec.brokers.storage.fileReservedTime: must be whole hours between 1h and 87600h
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: retention-of-minutes }
spec:
  brokers:
    storage: { size: 10Gi, fileReservedTime: 90m }
