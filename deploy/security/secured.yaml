# Unlike the default, requires TLS inside Kubernetes too, and generates no users. You provide the super user:
#
#   mkdir admin && echo admin > admin/username && openssl rand -hex 16 > admin/password
#   kubectl create secret generic admin --from-file=admin && kubectl apply -f secured.yaml
#   gantry up secured.yaml --secret admin=admin      # the same on this machine
#   make run MANIFEST=deploy/security/secured.yaml ARGS="--secret admin=admin"      # or in a clone
#
# Clients trust ca.crt of the ConfigMap secured-client. To secure a cluster that has clients, see docs/deploy/access-control.md.
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata:
  name: secured
spec:
  brokers:
    groups: 1
    replicasPerGroup: 2
    replication: { mode: Sync }
    storage: { size: 20Gi }
  listeners:
    - { name: internal, type: PodService, port: 10911, tls: { mode: Required } }
  tls:
    internal: Required
    # issuer: { type: CertManager, issuerRef: { kind: ClusterIssuer, name: company-ca } }
  acl:
    enabled: true
    superUserSecretRef: { name: admin }
