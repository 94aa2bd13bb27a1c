# api-server: "effect:": unknown field that begins with
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: space-missing-in-a-toleration }
spec:
  brokers:
    scheduling: { tolerations: [{ key: a, effect:NoSchedule }] }
    storage: { size: 10Gi }
