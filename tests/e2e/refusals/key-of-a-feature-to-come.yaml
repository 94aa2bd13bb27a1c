# operator ForbiddenConfigKey: spec.brokers.config.litePullMessageEnable: not supported yet: lite pull has no switch; remove it
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: key-of-a-feature-to-come }
spec:
  brokers:
    config: { litePullMessageEnable: "true" }
    storage: { size: 10Gi }
