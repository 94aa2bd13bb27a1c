# operator InvalidSpec: spec.brokers.podTemplate.spec.containers[0].command: belongs to the operator; remove it
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: pod-template-with-a-command }
spec:
  brokers:
    podTemplate: { spec: { containers: [{ name: broker, command: [sleep] }] } }
    storage: { size: 10Gi }
