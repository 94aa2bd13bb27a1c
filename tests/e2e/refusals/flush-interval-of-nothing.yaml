# operator InvalidSpec: spec.brokers.flush.interval: must be between 1ms and 60s
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: flush-interval-of-nothing }
spec:
  brokers:
    flush: { interval: 0s }
    storage: { size: 10Gi }
