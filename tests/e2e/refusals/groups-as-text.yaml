# api-server: spec.brokers.groups: must be of type integer
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: groups-as-text }
spec:
  brokers:
    groups: two
    storage: { size: 10Gi }
