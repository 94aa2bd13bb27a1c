# api-server: spec.nameServers.replicas: should be greater than or equal to 1
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: name-servers-none }
spec:
  nameServers: { replicas: 0 }
  brokers:
    storage: { size: 10Gi }
