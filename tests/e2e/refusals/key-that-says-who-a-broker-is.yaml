# api-server: spec.brokers.config: cannot be set; remove them
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: key-that-says-who-a-broker-is }
spec:
  brokers:
    config: { brokerId: "7" }
    storage: { size: 10Gi }
