# operator UnknownConfigKey: spec.brokers.config.maxMesageSize: unknown key, did you mean maxMessageSize?
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: key-misspelt }
spec:
  brokers:
    config: { maxMesageSize: 4MiB }
    storage: { size: 10Gi }
