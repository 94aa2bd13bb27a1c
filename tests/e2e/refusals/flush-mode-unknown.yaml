# api-server: spec.brokers.flush.mode: supported values: "Async", "Sync"
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: flush-mode-unknown }
spec:
  brokers:
    flush: { mode: Never }
    storage: { size: 10Gi }
