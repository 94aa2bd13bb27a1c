apiVersion: gantry.rs/v1alpha1
kind: RocketMQCluster
metadata:
  name: in-and-out
spec:
  version: "0.3.0"
  nameServers:
    replicas: 2
  brokers:
    groups: 2
    replicasPerGroup: 2
    replication: { mode: Sync }
    storage: { size: 100Gi }
  listeners:
    - name: internal
      type: PodService
      port: 10911
      networkPolicyPeers: [{ namespaceSelector: {} }]
    - name: external
      type: NodePort
      port: 20911
      nameServerPort: 9877
      nodePort: { addressType: ExternalIP }
      networkPolicyPeers: [{ ipBlock: { cidr: 203.0.113.0/24 } }]
