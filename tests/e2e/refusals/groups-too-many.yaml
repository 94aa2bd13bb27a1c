# api-server: spec.brokers.groups: should be less than or equal to 64
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: groups-too-many }
spec:
  brokers:
    groups: 65
    storage: { size: 10Gi }
