# operator ForbiddenConfigKey: spec.brokers.config.fileReservedTime: cannot be set here; set spec.brokers.storage.fileReservedTime instead
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: key-of-a-field }
spec:
  brokers:
    config: { fileReservedTime: "48" }
    storage: { size: 10Gi }
