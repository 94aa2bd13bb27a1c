# api-server: spec.brokers.storage.diskFullPercent: should be less than or equal to 94
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: disk-fuller-than-possible }
spec:
  brokers:
    storage: { size: 10Gi, diskFullPercent: 100 }
