# operator InvalidSpec: spec.brokers.terminationGracePeriod: must be between 2s and 1h
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: grace-period-too-long }
spec:
  brokers:
    terminationGracePeriod: 2h
    storage: { size: 10Gi }
