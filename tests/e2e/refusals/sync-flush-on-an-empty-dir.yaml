# api-server: spec.brokers.flush.mode: Sync needs storage.type PersistentVolumeClaim
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: sync-flush-on-an-empty-dir }
spec:
  brokers:
    flush: { mode: Sync }
    storage: { type: EmptyDir }
