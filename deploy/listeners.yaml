# Serves clients both inside and outside Kubernetes. Internal clients connect to <cluster>-namesrv-0.<namespace>.svc:9876 and
# get routes with Service addresses. External clients connect to the name servers' node ports, which are listed in
# status.endpoints.byListener.external, and get routes with a port on each broker's node.
# All clients need credentials, and external ones also need TLS. The Secret in-and-out-app has the user and ca.crt.
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: in-and-out
spec:
  nameServers:
    replicas: 2
  brokers:
    groups: 2
    replicasPerGroup: 2
    replication: { mode: Sync }
    storage: { size: 100Gi }
  listeners:
    # All listeners target the same broker port, so one listener without peers would open the brokers to all sources.
    - name: internal
      type: PodService
      port: 10911
      networkPolicyPeers: [{ namespaceSelector: {} }]   # the pods of all namespaces
    - name: external
      type: NodePort
      port: 20911
      nameServerPort: 9877
      nodePort: { addressType: ExternalIP }
      networkPolicyPeers: [{ ipBlock: { cidr: 203.0.113.0/24 } }]
