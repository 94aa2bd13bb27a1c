# operator InvalidSpec: spec.brokers.resources.requests.cpu: must be at most the limit, which is 1
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: request-above-its-limit }
spec:
  brokers:
    resources: { requests: { cpu: "2" }, limits: { cpu: "1" } }
    storage: { size: 10Gi }
