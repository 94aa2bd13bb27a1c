# operator InvalidSpec: spec.listeners[1].nameServerPort: is the name servers' port of listener internal already; choose another
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: name-server-ports-on-each-other }
spec:
  listeners:
    - { name: internal, type: PodService, port: 10911 }
    - { name: out, type: NodePort, port: 20911, nameServerPort: 9876 }
  brokers:
    storage: { size: 10Gi }
