# operator InvalidSpec: spec.brokers.config.regionId: must be text; put it in quotes
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: key-with-yes-without-quotes }
spec:
  brokers:
    config: { regionId: yes }
    storage: { size: 10Gi }
