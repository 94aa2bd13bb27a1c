# api-server: spec.brokers.storage.size: required with storage.type PersistentVolumeClaim, for example 10Gi
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: size-missing }
spec:
  brokers:
    storage: { fileReservedTime: 72h }
