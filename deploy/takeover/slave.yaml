# A Gantry slave of the Java group broker-a, on the volume that the first master of the cluster `shop` will use.
# Create one for each group; see docs/deploy/takeover.md.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-shop-broker-0-0
  labels: { gantry.rs/cluster: shop, gantry.rs/component: broker, gantry.rs/group: "0" }
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: 10Gi } }
---
apiVersion: v1
kind: ConfigMap
metadata: { name: takeover-0 }
data:
  slave.properties: |
    # Like the old cluster. If that has access control, set aclMode=enforce and innerUserFile.
    aclMode=off
    brokerClusterName=DefaultCluster
    brokerName=broker-a
    brokerRole=SLAVE
    brokerId=9
    healthPort=5557
    namesrvAddr=old-namesrv:9876
---
apiVersion: v1
kind: Pod
metadata: { name: takeover-0 }
spec:
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    seccompProfile: { type: RuntimeDefault }
  containers:
    - name: broker
      image: gantry-broker:1.0.0
      args: [run, --config=/etc/gantry/slave.properties, --store=/data/store]
      readinessProbe: { httpGet: { path: /readyz, port: 5557 }, periodSeconds: 2 }
      securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
      volumeMounts:
        - { name: data, mountPath: /data }
        - { name: config, mountPath: /etc/gantry }
  volumes:
    - { name: data, persistentVolumeClaim: { claimName: data-shop-broker-0-0 } }
    - { name: config, configMap: { name: takeover-0 } }
