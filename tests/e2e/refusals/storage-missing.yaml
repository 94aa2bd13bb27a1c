# api-server: spec.brokers.storage: Required value
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: storage-missing }
spec:
  brokers:
    groups: 1
