# Egress rules for the cluster `orders` in the namespace `mq`, with the default ports, and for the operator in
# `gantry-system`. Replace these names. docs/reference/ports.md explains each rule, and lists the settings that need more rules.
#
# All pods of the cluster may query DNS. Any other egress needs one of the policies below.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: orders-egress-dns, namespace: mq }
spec:
  podSelector:
    matchLabels: { gantry.rs/cluster: orders }
  policyTypes: [Egress]
  egress:
  - to:
    - namespaceSelector:
        matchLabels: { kubernetes.io/metadata.name: kube-system }
      podSelector:
        matchLabels: { k8s-app: kube-dns }
    ports: [{ port: 53, protocol: UDP }, { port: 53, protocol: TCP }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: orders-egress-broker, namespace: mq }
spec:
  podSelector:
    matchLabels: { gantry.rs/cluster: orders, gantry.rs/component: broker }
  policyTypes: [Egress]
  egress:
  - to:
    - podSelector:
        matchLabels: { gantry.rs/cluster: orders, gantry.rs/component: namesrv }
    ports: [{ port: 9876 }]
  - to:
    - podSelector:
        matchLabels: { gantry.rs/cluster: orders, gantry.rs/component: controller }
    ports: [{ port: 9878 }]
  - to:
    - podSelector:
        matchLabels: { gantry.rs/cluster: orders, gantry.rs/component: broker }
    ports: [{ port: 10910 }, { port: 10911 }, { port: 10912 }]
  - to:
    - podSelector:
        matchLabels: { gantry.rs/cluster: orders, gantry.rs/component: relay }
  # With spec.archive or spec.restore, add the addresses of the object storage and of its identity service:
  # - to: [{ ipBlock: { cidr: 203.0.113.0/24 } }]
  #   ports: [{ port: 443 }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: orders-egress-namesrv, namespace: mq }
spec:
  podSelector:
    matchLabels: { gantry.rs/cluster: orders, gantry.rs/component: namesrv }
  policyTypes: [Egress]
  egress:
  - to:
    - podSelector:
        matchLabels: { gantry.rs/cluster: orders, gantry.rs/component: namesrv }
    ports: [{ port: 9876 }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: orders-egress-controller, namespace: mq }
spec:
  podSelector:
    matchLabels: { gantry.rs/cluster: orders, gantry.rs/component: controller }
  policyTypes: [Egress]
  egress:
  - to:
    - podSelector:
        matchLabels: { gantry.rs/cluster: orders, gantry.rs/component: controller }
    ports: [{ port: 9878 }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: orders-egress-stateless, namespace: mq }
spec:
  podSelector:
    matchLabels: { gantry.rs/cluster: orders }
    matchExpressions:
    - { key: gantry.rs/component, operator: In, values: [proxy, gateway, console] }
  policyTypes: [Egress]
  egress:
  - to:
    - podSelector:
        matchLabels: { gantry.rs/cluster: orders, gantry.rs/component: namesrv }
    ports: [{ port: 9876 }]
  - to:
    - podSelector:
        matchLabels: { gantry.rs/cluster: orders, gantry.rs/component: broker }
    ports: [{ port: 10910 }, { port: 10911 }]
  - to:
    - podSelector:
        matchLabels: { gantry.rs/cluster: orders, gantry.rs/component: relay }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: orders-egress-relay, namespace: mq }
spec:
  podSelector:
    matchLabels: { gantry.rs/cluster: orders, gantry.rs/component: relay }
  policyTypes: [Egress]
  egress:
  - to:
    - podSelector:
        matchLabels: { gantry.rs/cluster: orders, gantry.rs/component: broker }
    ports: [{ port: 10910 }, { port: 10911 }, { port: 10911, protocol: UDP }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: orders-egress-console, namespace: mq }
spec:
  podSelector:
    matchLabels: { gantry.rs/cluster: orders, gantry.rs/component: console }
  policyTypes: [Egress]
  egress:
  - to:
    - podSelector:
        matchLabels: { gantry.rs/cluster: orders, gantry.rs/component: controller }
    ports: [{ port: 9878 }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: gantry-operator-egress, namespace: gantry-system }
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: gantry-operator }
  policyTypes: [Egress]
  egress:
  # The API server. No selector matches it, so this rule allows every address. To restrict it, add `to` with an
  # ipBlock for each address of `kubectl get endpointslice kubernetes -n default`.
  - ports: [{ port: 443 }, { port: 6443 }]
  # Some providers give pods a host name for the API server.
  - to:
    - namespaceSelector:
        matchLabels: { kubernetes.io/metadata.name: kube-system }
      podSelector:
        matchLabels: { k8s-app: kube-dns }
    ports: [{ port: 53, protocol: UDP }, { port: 53, protocol: TCP }]
  # The pods of all clusters, in all namespaces.
  - to:
    - namespaceSelector: {}
      podSelector:
        matchExpressions:
        - { key: gantry.rs/cluster, operator: Exists }
    ports: [{ port: 5557 }, { port: 5558 }, { port: 9876 }, { port: 10911 }]
