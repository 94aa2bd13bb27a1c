# operator InvalidSpec: spec.brokers.replication.mode: needs spec.brokers.storage.type PersistentVolumeClaim
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: controller-on-an-empty-dir }
spec:
  brokers:
    replication: { mode: Controller }
    storage: { type: EmptyDir }
