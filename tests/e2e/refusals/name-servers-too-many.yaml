# api-server: spec.nameServers.replicas: should be less than or equal to 9
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: name-servers-too-many }
spec:
  nameServers: { replicas: 10 }
  brokers:
    storage: { size: 10Gi }
