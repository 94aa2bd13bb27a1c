# The schema does not validate the fields of embedded Kubernetes types.
spec:
  nameServers: { podTemplate: { spec: { hostAliases: [] } } }
  brokers:
    podTemplate: { spec: { hostAliases: [{ ip: 10.0.0.1, hostnames: [kms] }] } }
    scheduling: { affinity: { nodeAffinity: {} } }
