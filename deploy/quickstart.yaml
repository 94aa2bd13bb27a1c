# One name server, one broker, one proxy, one gateway, topics created by the first send: to try Gantry out.
#   gantry up, which has it built in, or gantry up deploy/quickstart.yaml
apiVersion: gantry.rs/v1alpha1
kind: RocketMQCluster
metadata:
  name: quickstart
spec:
  clusterName: DefaultCluster
  version: "0.1.0"
  nameServers:
    replicas: 1
  brokers:
    groups: 1
    replicasPerGroup: 1
    autoCreateTopics: true
    replication: { mode: Async }
    flush: { mode: Async }
    storage: { size: 10Gi }
  proxy: { enabled: true, replicas: 1 }
  gateway: { enabled: true, replicas: 1 }
  logging: { format: Text }
