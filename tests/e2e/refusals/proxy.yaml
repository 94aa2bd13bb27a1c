# operator InvalidSpec: spec.proxy.resources.requests.cpu: required with autoscaling, whose target is a percentage of it; for example 500m
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: proxy }
spec:
  proxy: { enabled: true, autoscaling: { min: 2, max: 4 } }
  brokers:
    storage: { size: 10Gi }
