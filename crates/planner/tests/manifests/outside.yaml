# Every way in from outside at once, and what shapes objects.
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: outside, namespace: messaging }
spec:
  version: "1.0.0+build.7"
  image: { prefix: registry.example.com/mq/, pullPolicy: Always, pullSecrets: [{ name: registry }] }
  serviceAccountName: mq
  dns: { clusterDomain: example.local }
  nameServers:
    replicas: 1
    resources: { limits: { memory: 256Mi } }
    scheduling: { antiAffinity: Disabled, zoneSpread: Disabled, zones: [a, b] }
  brokers:
    groups: 1
    replicasPerGroup: 2
    replication: { mode: Sync, requiredAcks: 2 }
    flush: { mode: Sync }
    config: { maxMessageSize: 8MiB, slaveTimeout: "1500" }
    storage: { size: 50Gi, storageClassName: fast, volumeAttributesClassName: gold, accessMode: ReadWriteOncePod }
    terminationGracePeriod: 3m
    resources: { requests: { cpu: "1", memory: 2Gi }, limits: { memory: 4Gi } }
    scheduling:
      antiAffinity: Required
      zoneSpread: Required
      nodeSelector: { disk: nvme }
      tolerations: [{ key: mq, operator: Exists }]
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{ matchExpressions: [{ key: arch, operator: In, values: [amd64] }] }]
      priorityClassName: high
    podTemplate:
      metadata: { annotations: { team: mq } }
      spec: { containers: [{ name: broker, env: [{ name: TZ, value: UTC }] }] }
  listeners:
    - { name: internal, type: PodService, port: 10911, networkPolicyPeers: [{ podSelector: { matchLabels: { mq: client } } }] }
    - name: node
      type: NodePort
      port: 20911
      nodePort: { base: 30100, addressType: InternalIP }
      networkPolicyPeers: [{ ipBlock: { cidr: 10.0.0.0/8 } }]
    - name: balancer
      type: LoadBalancer
      port: 21911
      loadBalancer:
        class: example.com/internal
        sourceRanges: [203.0.113.0/24]
        annotations: { external-dns/hostname: "{pod}.mq.example.com" }
      networkPolicyPeers: [{ ipBlock: { cidr: 203.0.113.0/24 } }]
    - name: named
      type: Template
      port: 22911
      nameServerPort: 19876
      advertised: { hostTemplate: "{pod}.{zone}.example.com", portTemplate: "4{group}{ordinal}00" }
      networkPolicyPeers: [{ ipBlock: { cidr: 198.51.100.0/24 } }]
  masterService: { enabled: true }
  monitoring: { podMonitor: { enabled: true, labels: { release: prometheus } }, prometheusRule: { enabled: true } }
  logging: { level: warn, format: Text }
