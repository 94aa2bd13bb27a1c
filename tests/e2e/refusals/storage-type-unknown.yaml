# api-server: spec.brokers.storage.type: supported values: "PersistentVolumeClaim", "EmptyDir"
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: storage-type-unknown }
spec:
  brokers:
    storage: { type: HostPath, size: 10Gi }
