# operator ForbiddenConfigKey: spec.nameServers.config.listenPort: remove it
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: key-that-says-who-a-name-server-is }
spec:
  nameServers: { config: { listenPort: "9876" } }
  brokers:
    storage: { size: 10Gi }
