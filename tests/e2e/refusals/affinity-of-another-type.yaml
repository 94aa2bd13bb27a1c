# api-server: spec.nameServers.scheduling.affinity.nodeAffinity: must be of type
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: affinity-of-another-type }
spec:
  nameServers: { scheduling: { affinity: { nodeAffinity: required } } }
  brokers:
    storage: { size: 10Gi }
