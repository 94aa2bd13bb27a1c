# api-server: spec.brokers.groups: should be greater than or equal to 1
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: groups-negative }
spec:
  brokers:
    groups: -1
    storage: { size: 10Gi }
