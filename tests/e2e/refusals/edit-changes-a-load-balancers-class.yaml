# api-server: spec.listeners[1].loadBalancer.class: give the listener another name
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-changes-a-load-balancers-class }
spec:
  stopped: true
  listeners:
    - { name: internal, type: PodService, port: 10911 }
    - { name: out, type: LoadBalancer, port: 20911, loadBalancer: { class: example.com/a } }
  brokers:
    storage: { size: 10Gi }
---
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: edit-changes-a-load-balancers-class }
spec:
  stopped: true
  listeners:
    - { name: internal, type: PodService, port: 10911 }
    - { name: out, type: LoadBalancer, port: 20911, loadBalancer: { class: example.com/b } }
  brokers:
    storage: { size: 10Gi }
