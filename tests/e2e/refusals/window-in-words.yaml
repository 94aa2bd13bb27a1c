# operator InvalidSpec: spec.brokers.rollout.window[0].schedule: must be a cron schedule of five fields in UTC
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: window-in-words }
spec:
  brokers:
    rollout: { window: [{ schedule: "every night at two", duration: 2h }] }
    storage: { size: 10Gi }
