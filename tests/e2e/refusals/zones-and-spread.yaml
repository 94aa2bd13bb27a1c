# api-server: spec.brokers.scheduling.zones: needs zoneSpread Disabled
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: zones-and-spread }
spec:
  brokers:
    scheduling: { zones: [a, b] }
    storage: { size: 10Gi }
