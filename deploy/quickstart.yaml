# A cluster for trying Gantry, with one name server, broker, proxy and gateway. The first send to a topic creates it.
# `gantry up` uses a built-in copy of this file. To use the file itself, run `gantry up deploy/quickstart.yaml`.
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: quickstart
spec:
  clusterName: DefaultCluster
  nameServers:
    replicas: 1
  brokers:
    groups: 1
    replicasPerGroup: 1
    autoCreateTopics: true
    replication: { mode: Async }
    storage: { size: 20Gi }
  proxy: { enabled: true, replicas: 1 }
  gateway: { enabled: true, replicas: 1 }
  logging: { format: Text }
  # This cluster is open: every client that reaches it can read, write and delete everything. Remove these two lines to
  # get users and TLS between servers.
  acl: { enabled: false }
  tls: { internal: Disabled }
