# api-server: spec.acl.superUserSecretRef: the cluster cannot be administered without a super user
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: acl-without-a-super-user }
spec:
  acl: { enabled: true }
  brokers:
    storage: { size: 10Gi }
