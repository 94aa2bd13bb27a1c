# api-server: spec.clusterName: at least 1 chars
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: cluster-name-empty }
spec:
  clusterName: ""
  brokers:
    storage: { size: 10Gi }
