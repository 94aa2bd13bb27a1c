# api-server: spec.brokers.groupNameTemplate: must contain {group}, so that each group has its own name
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: groups-of-one-name }
spec:
  brokers:
    groupNameTemplate: broker
    storage: { size: 10Gi }
