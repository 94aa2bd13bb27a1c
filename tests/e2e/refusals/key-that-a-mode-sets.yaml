# api-server: spec.brokers.config: Instead of flushDiskType set brokers.flush.mode
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: key-that-a-mode-sets }
spec:
  brokers:
    config: { flushDiskType: SYNC_FLUSH }
    storage: { size: 10Gi }
