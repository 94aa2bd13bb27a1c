# api-server: spec.controllers: only with brokers.replication.mode Controller; remove it
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: controllers-in-mode-async }
spec:
  controllers: { replicas: 3 }
  brokers:
    replication: { mode: Async }
    storage: { size: 10Gi }
