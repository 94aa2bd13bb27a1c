# operator InvalidSpec: spec.brokers.config.maxMessageSize: must be an amount of bytes between 1KiB and 15MiB
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: key-out-of-range }
spec:
  brokers:
    config: { maxMessageSize: 1GiB }
    storage: { size: 10Gi }
