# Generated from crates/manifest/src/cluster by `make generate`; a test fails when it is stale.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: rocketmqclusters.gantry.rs
spec:
  group: gantry.rs
  names:
    categories:
    - gantry
    kind: RocketMQCluster
    plural: rocketmqclusters
    shortNames:
    - rktmq
    singular: rocketmqcluster
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: READY
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: STATUS
      type: string
    - jsonPath: .status.summary.groups
      name: GROUPS
      type: string
    - jsonPath: .status.summary.replicas
      name: REPLICAS
      type: string
    - jsonPath: .status.summary.disk
      name: DISK
      type: string
    - jsonPath: .status.version
      name: VERSION
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: AGE
      type: date
    - jsonPath: .status.effective.replicationMode
      name: MODE
      priority: 1
      type: string
    - jsonPath: .status.controllers.leader
      name: LEADER
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: MESSAGE
      priority: 1
      type: string
    name: v1
    schema:
      openAPIV3Schema:
        description: "A RocketMQ-compatible cluster: name servers, broker groups, and their storage."
        properties:
          spec:
            description: The desired state of the cluster.
            properties:
              acl:
                default: {}
                description: Access control.
                properties:
                  defaultPolicy:
                    default: Deny
                    description: "The decision for topics and consumer groups that no policy matches. Default: `Deny`. Live."
                    enum:
                    - Deny
                    - Allow
                    type: string
                  enabled:
                    description: "Whether clients must authenticate. Default: true. Live."
                    type: boolean
                  enforcement:
                    default: Enforce
                    description: "Whether unauthorized requests are rejected (`Enforce`), or logged, counted and served (`Report`). Default: `Enforce`. Live."
                    enum:
                    - Report
                    - Enforce
                    type: string
                  quotas:
                    description: >-
                      The default quotas of each normal user, on each broker, proxy and gateway;
                      requires `enabled`. Users of other namespaces cannot exceed them. Live.
                    properties:
                      connections:
                        description: Open connections; 0 means unlimited.
                        format: int32
                        maximum: 1000000000
                        minimum: 0
                        type: integer
                      enforcement:
                        default: Enforce
                        description: "Whether a user over any quota, including its own, is throttled (`Enforce`) or only counted (`Report`). Default: `Enforce`."
                        enum:
                        - Report
                        - Enforce
                        type: string
                      receiveBytesPerSecond:
                        description: >-
                          Message bytes that the user may receive per second, such as `10Mi`; 0 means
                          unlimited.
                        maxLength: 32
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]iB?|[kMGTPE]|[eE]\+?[0-9]+)?$
                        x-kubernetes-int-or-string: true
                      requestsPerSecond:
                        description: Requests per second; 0 means unlimited.
                        format: int32
                        maximum: 1000000000
                        minimum: 0
                        type: integer
                      sendBytesPerSecond:
                        description: >-
                          Message bytes that the user may send per second, such as `10Mi`; 0 means
                          unlimited.
                        maxLength: 32
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]iB?|[kMGTPE]|[eE]\+?[0-9]+)?$
                        x-kubernetes-int-or-string: true
                    type: object
                  superUserSecretRef:
                    description: >-
                      The Secret with `username` and `password` of the super user. Without it, the
                      operator generates the Secrets `NAME-admin` and `NAME-app`. Live.
                    properties:
                      name:
                        description: The name of the Secret.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                type: object
              allowedNamespaces:
                description: "Label selector of the namespaces whose topics, consumer groups and users may refer to this cluster. Default: none. Operator."
                type: object
                x-kubernetes-preserve-unknown-fields: true
              archive:
                description: "The archive in object storage: continuous backup, retention beyond the disk, and the link to a standby site."
                properties:
                  caSecretRef:
                    description: >-
                      The Secret whose `ca.crt` is trusted for the storage server, in addition to the
                      public CAs. Restart.
                    properties:
                      name:
                        description: The name of the Secret.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  credentials:
                    description: "The source of credentials. Default: the brokers' environment variables, such as `AWS_ACCESS_KEY_ID`."
                    properties:
                      secretRef:
                        description: >-
                          The Secret with one key per credential, named like its environment variable,
                          such as `AWS_ACCESS_KEY_ID`. Restart.
                        properties:
                          name:
                            description: The name of the Secret.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                      workloadIdentity:
                        default: false
                        description: "Whether brokers use the cloud identity of their service account. Default: false. Live."
                        type: boolean
                    type: object
                    x-kubernetes-validations:
                    - message: "needs either secretRef or workloadIdentity: true"
                      rule: has(self.secretRef) != self.workloadIdentity
                  encryption:
                    description: >-
                      Client-side encryption. An archive is encrypted from its start or never.
                      Restart.
                    properties:
                      secretRef:
                        description: >-
                          The Secret whose entry `keys` has one key of at least 32 characters per line.
                          The first encrypts, and all decrypt. Restart.
                        properties:
                          name:
                            description: The name of the Secret.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                    required:
                    - secretRef
                    type: object
                  endpoint:
                    description: "The storage server, such as `https://minio.example.com:9000`. Default: the provider's own. Live."
                    maxLength: 512
                    minLength: 1
                    type: string
                  interval:
                    default: 5s
                    description: "The time between uploads, which is the recovery point objective, a duration from `1s` to `5m`. Default: `5s`. Live."
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h|d))+$
                    type: string
                  maxLag:
                    description: "Masters reject messages while the archive is further behind than this, a duration from three times `interval` to `24h`, or `0s` for no limit. Default: with `site`, `1m`, or three times `interval` if that is longer; otherwise, and in a cluster of 0.3, no limit. Live."
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h|d))+$
                    type: string
                  primary:
                    description: >-
                      With two sites, the name of the one that should accept messages. Changing it on
                      both sites starts a switchover. Live.
                    maxLength: 63
                    minLength: 1
                    type: string
                  region:
                    description: The region of an S3 bucket. Live.
                    maxLength: 63
                    minLength: 1
                    type: string
                  retention:
                    description: "How long consumers can read messages, a duration of whole hours or days, at least `brokers.storage.fileReservedTime`. Default: that time. Live."
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h|d))+$
                    type: string
                  site:
                    description: >-
                      With two sites, the name of this one; requires `primary`. Live; name servers
                      restart when it is added or removed.
                    maxLength: 63
                    minLength: 1
                    type: string
                  url:
                    description: "`s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX`, `az://CONTAINER/PREFIX` or `file:///PATH`. Required, except that with `gantry up` the cluster's own archive defaults to a directory below the data directory. Live."
                    maxLength: 512
                    minLength: 1
                    type: string
                  virtualHosted:
                    description: "Whether requests to S3 name the bucket in the host instead of the path. Default: only for OSS, COS, OBS and TOS. Live."
                    type: boolean
                  window:
                    default: 7d
                    description: "How far back a restore can go, a duration of whole hours or days. Default: `7d`. Live."
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h|d))+$
                    type: string
                type: object
                x-kubernetes-validations:
                - fieldPath: .url
                  message: "required: a URL with s3://, gs://, az:// or file:// and no credentials, such as s3://backups/orders"
                  rule: has(self.url) && self.url.matches('^((s3|gs|az)://[^@?]+|file:///.*)$')
                - fieldPath: .endpoint
                  message: must be a URL with https:// or http:// and no credentials
                  rule: "!has(self.endpoint) || self.endpoint.matches('^https?://[^@?]+$')"
                - fieldPath: .interval
                  message: must be between 1s and 5m
                  rule: >-
                    self.interval.contains('d') || (duration(self.interval) >= duration('1s') &&
                    duration(self.interval) <= duration('5m'))
                - fieldPath: .maxLag
                  message: must be at least three times interval, or 0s for no limit
                  rule: "!has(self.maxLag) || self.maxLag.contains('d') || self.interval.contains('d') || duration(self.maxLag) == duration('0s') || duration(self.maxLag) >= duration(self.interval) + duration(self.interval) + duration(self.interval)"
                - fieldPath: .primary
                  message: "site and primary must be set together: site names this site, and primary the one that accepts messages"
                  rule: has(self.site) == has(self.primary)
              brokers:
                description: The broker groups.
                properties:
                  autoCreateConsumerGroups:
                    default: true
                    description: "Whether a consumer of an unknown consumer group creates it. Default: true. Live."
                    type: boolean
                  autoCreateTopics:
                    default: false
                    description: "Whether a send to an unknown topic creates it. Default: false. Live."
                    type: boolean
                  config:
                    default: {}
                    description: Additional broker settings by key, at most 128. Live or restart, by key.
                    maxProperties: 128
                    properties:
                      adminPort:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      adminTokenFile:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      allAckInSyncStateSet:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      archiveDisplace:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      archiveGroups:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      archiveHandover:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      archiveNextGroup:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      archiveOwner:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      archiveRejoin:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      bindAddress:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      brokerClusterName:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      brokerIP1:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      brokerIP2:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      brokerId:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      brokerName:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      brokerPermission:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      brokerRole:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      configRevision:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      controllerAddr:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      enableControllerMode:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      expectedSlaves:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      expectedStoreId:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      flushDiskType:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      haAddress:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      haListenPort:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      haMasterAddress:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      healthPort:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      inSyncReplicas:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      listenPort:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      listeners:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      mappedFileSizeCommitLog:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      memberAddress:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      minInSyncReplicas:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      namesrvAddr:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      otherBrokerGroups:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      pastRedirects:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      podIP:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      podName:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      relayedSince:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      secureListenPort:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      storePathCommitLog:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      storePathRootDir:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  flush:
                    default: {}
                    description: Flushing of messages to disk.
                    properties:
                      interval:
                        description: "How often an `Async` broker flushes, a duration between 1ms and 60s. Default: `500ms`. Live."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      mode:
                        description: "Whether a message is flushed to disk before it is acknowledged. `Async`: no, acknowledged messages survive a process crash, but a host failure may lose the latest ones. `Sync`: yes, they survive a power loss. Default: `Sync`; `Async` with `EmptyDir`. Live."
                        enum:
                        - Async
                        - Sync
                        type: string
                    type: object
                  groupIndexes:
                    description: "The indexes of the broker groups, each 0 to 999, as many as `groups`; not with `remove`. A broker group that is not listed is drained and removed. A new index must be higher than all that the cluster has had. Default: the operator numbers them, from 0. Staged."
                    items:
                      format: int32
                      maximum: 999
                      minimum: 0
                      type: integer
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  groupNameTemplate:
                    default: "{cluster}-broker-{group}"
                    description: "The `brokerName` of a broker group, with `{cluster}` (`metadata.name`) and `{group}` (its index) or `{letter}` (`a` for index 0, `aa` for index 26). Default: `{cluster}-broker-{group}`. Fixed."
                    maxLength: 127
                    type: string
                  groups:
                    default: 2
                    description: "The number of broker groups, 1 to 64; only `gantry up` also takes 0, for name servers alone. Default: 2. Staged."
                    format: int32
                    maximum: 64
                    minimum: 1
                    type: integer
                  podTemplate:
                    description: >-
                      A partial PodTemplateSpec, merged last; the broker's own container is called
                      `broker`, its volume `data`. Restart.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  remove:
                    description: "Indexes of the broker groups to remove first when `groups` decreases. Default: the highest. Operator."
                    items:
                      format: int32
                      maximum: 999
                      minimum: 0
                      type: integer
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  replicasPerGroup:
                    description: "Replicas per broker group, 1 to 5: one master, the rest slaves. Default: 3. Staged."
                    format: int32
                    maximum: 5
                    minimum: 1
                    type: integer
                  replication:
                    default: {}
                    description: Replication between the replicas of a broker group.
                    properties:
                      catchUpBytesPerSecond:
                        description: "The total rate at which a master reads old messages from disk for lagging slaves, in bytes per second, a quantity between 64Ki and 64Gi. Default: unlimited. Live."
                        maxLength: 32
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]iB?|[kMGTPE]|[eE]\+?[0-9]+)?$
                        x-kubernetes-int-or-string: true
                      maxSlaveLag:
                        description: "The longest time since a slave was last caught up with the master for it to count as in sync, a duration between 1s and 1h. Default: `15s`. Live."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      minInSyncReplicas:
                        description: "How many replicas must be in sync for a message to be accepted, 1 to 5; only with mode `Controller`. Default: 1 with up to 2 replicas per broker group, else 2. Live."
                        format: int32
                        maximum: 5
                        minimum: 1
                        type: integer
                      mode:
                        description: "How the master is chosen and when a message is acknowledged. `Async`: the first replica is the master and acknowledges once it has stored the message. `Sync`: the first replica is the master and acknowledges once `requiredAcks` replicas have stored it. `Controller`: controllers elect the master and replace it when it fails, and it acknowledges once all in-sync replicas have stored the message. Default: `Controller`; `Async` with one replica or `EmptyDir`. Live between `Async` and `Sync`; the change to `Controller` restarts each broker group as a whole and cannot be reverted."
                        enum:
                        - Async
                        - Sync
                        - Controller
                        type: string
                      requiredAcks:
                        description: "How many replicas, the master included, store a message before it is acknowledged: 2 to 5, at most `replicasPerGroup`; only with mode `Sync`. Default: 2. Live."
                        format: int32
                        maximum: 5
                        minimum: 2
                        type: integer
                    type: object
                  resources:
                    default: {}
                    description: CPU and memory of each broker. Restart.
                    properties:
                      limits:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: The maximum amounts by resource.
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: "The requested amounts by resource, such as `cpu: 500m`. Default: a small amount of CPU and of memory, each unless it has a limit."
                        maxProperties: 64
                        type: object
                    type: object
                  rollout:
                    default: {}
                    description: Settings for rolling restarts.
                    properties:
                      approval:
                        default: Automatic
                        description: "With `Supervised`, masters restart only after an administrator approves. Default: `Automatic`. Operator."
                        enum:
                        - Automatic
                        - Supervised
                        type: string
                      maxGroupsInParallel:
                        description: "How many broker groups may have a replica down for a restart at once, 1 to 8; above 1, node drains may evict one replica of every broker group. Default: 1. Live."
                        format: int32
                        maximum: 8
                        minimum: 1
                        type: integer
                      pauseBetween:
                        description: "How long to wait between two broker groups, a duration. Default: `0s`. Operator."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      primaryUpdate:
                        default: Switchover
                        description: "Whether a switchover precedes the restart of a master; modes `Async` and `Sync` always restart it in place. Default: `Switchover`. Operator."
                        enum:
                        - Switchover
                        - Restart
                        type: string
                      window:
                        default: []
                        description: "Maintenance windows for restarts that are not urgent, at most 8. Default: always. Operator."
                        items:
                          description: A maintenance window for restarts that are not urgent.
                          properties:
                            duration:
                              description: The length of the window, a duration.
                              maxLength: 32
                              pattern: ^([0-9]+(ms|s|m|h|d))+$
                              type: string
                            schedule:
                              description: "The start of the window, as a five-field cron expression in UTC: `0 3 * * 6`."
                              maxLength: 64
                              minLength: 9
                              type: string
                          required:
                          - duration
                          - schedule
                          type: object
                        maxItems: 8
                        type: array
                    type: object
                  scaleIn:
                    default: {}
                    description: Settings for removing broker groups.
                    properties:
                      drainTimeout:
                        description: "The time after which a drain is reported as blocked, a duration; the timeout removes nothing. Default: `24h`. Operator."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      idleGroups:
                        default: Block
                        description: "How a drain treats a consumer group without running consumers. Default: `Block`. Operator."
                        enum:
                        - Block
                        - Drop
                        type: string
                      ignoreIdleGroupsAfter:
                        default: 0s
                        description: "The time after which `Drop` ignores an idle consumer group, a duration; 0s means never. Default: `0s`. Operator."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      minDrainTime:
                        description: "The minimum duration of a drain, because clients refresh their routes only every 30 s. Default: `60s`. Operator."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      policy:
                        default: Drain
                        description: "`Drain`: a broker group is removed once its consumers have read everything; `Refuse`: no broker group is removed; `Force`: a broker group is removed at once, including its unread messages. Default: `Drain`. Operator."
                        enum:
                        - Drain
                        - Refuse
                        - Force
                        type: string
                      retainedMessages:
                        default: Block
                        description: "How a drain treats messages that `archive.retention` or a topic's own retention keeps for longer than the disks do. `Block`: the broker group stays until they expire; `Drop`: it is removed, and consumers can no longer read them. Default: `Block`. Operator."
                        enum:
                        - Block
                        - Drop
                        type: string
                    type: object
                  scaleOut:
                    default: {}
                    description: Settings for adding broker groups.
                    properties:
                      readOnlyTime:
                        description: "How long a new broker group stays read-only before it accepts messages, a duration up to `1h`. A consumer needs up to 50 s to discover a new queue and may start at its end, which would skip earlier messages. Default: `60s`. Operator."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                    type: object
                  scheduling:
                    default: {}
                    description: Pod scheduling of the brokers. Restart.
                    properties:
                      affinity:
                        description: Affinity of the pods, in addition to `antiAffinity` and `zones`.
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    type: array
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                        type: object
                      antiAffinity:
                        description: "Whether the replicas of one broker group, or the pods of another role, run on different nodes. With `Preferred`, brokers and controllers share a node only if no other can take them. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      minZones:
                        description: "The number of zones to spread over, even while fewer have nodes: a pod then stays `Pending` instead of sharing a zone. It becomes `minDomains` of the spread constraint. Requires `zoneSpread: Required`."
                        format: int32
                        maximum: 16
                        minimum: 1
                        type: integer
                      nodeSelector:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        description: Labels that a node must have.
                        maxProperties: 64
                        type: object
                      priorityClassName:
                        description: Priority class of the pods.
                        maxLength: 253
                        minLength: 1
                        type: string
                      runtimeClassName:
                        description: Runtime class of the pods.
                        maxLength: 253
                        minLength: 1
                        type: string
                      schedulerName:
                        description: Scheduler of the pods.
                        maxLength: 253
                        minLength: 1
                        type: string
                      tolerations:
                        description: Tolerations of the pods.
                        items:
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              type: integer
                            value:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        description: Topology spread constraints of the pods, in addition to `zoneSpread`.
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    nullable: true
                                    type: string
                                  type: object
                              type: object
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                            maxSkew:
                              type: integer
                            minDomains:
                              type: integer
                            nodeAffinityPolicy:
                              type: string
                            nodeTaintsPolicy:
                              type: string
                            topologyKey:
                              type: string
                            whenUnsatisfiable:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      zoneSpread:
                        description: "Whether pods are spread over zones. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      zones:
                        description: "Pins each broker group to one zone: broker group g runs in the zone at index g modulo the length of this list. Requires `zoneSpread: Disabled`."
                        items:
                          maxLength: 63
                          minLength: 1
                          type: string
                        maxItems: 64
                        type: array
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .zones
                      message: "needs zoneSpread Disabled: a group in one zone cannot be spread over zones"
                      rule: "!has(self.zones) || self.zones.size() == 0 || (has(self.zoneSpread) && self.zoneSpread == 'Disabled')"
                  slaveRead:
                    default: true
                    description: "Whether consumers read from a slave while the master is down or too far ahead of them. Default: true. Live."
                    type: boolean
                  storage:
                    description: Message storage and retention; required.
                    properties:
                      accessMode:
                        default: ReadWriteOnce
                        description: "The access mode of the volumes. Default: `ReadWriteOnce`. Fixed."
                        enum:
                        - ReadWriteOnce
                        - ReadWriteOncePod
                        type: string
                      diskFullPercent:
                        default: 85
                        description: "The disk usage in percent, 50 to 94, above which `whenFull` applies; writes stop 5 points higher. Default: 85. Live."
                        format: int32
                        maximum: 94
                        minimum: 50
                        type: integer
                      fileReservedTime:
                        default: 72h
                        description: "How long messages are retained, a duration of whole hours, at least 1h. Default: `72h`. Live."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      onLostVolume:
                        default: Block
                        description: "The reaction to a lost volume: `Block` waits for an administrator; `Replace` copies the data from other replicas, also for controllers. A volume whose node was deleted is lost. Default: `Block`. Operator."
                        enum:
                        - Block
                        - Replace
                        type: string
                      size:
                        description: >-
                          The size of each broker's volume, a quantity; required with a
                          `PersistentVolumeClaim`. Staged; volumes only grow.
                        maxLength: 32
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]iB?|[kMGTPE]|[eE]\+?[0-9]+)?$
                        x-kubernetes-int-or-string: true
                      storageClassName:
                        description: "The storage class of the volumes. Default: that of the Kubernetes cluster. Fixed, as soon as there is a volume."
                        maxLength: 253
                        minLength: 1
                        type: string
                      type:
                        default: PersistentVolumeClaim
                        description: "The kind of volume: `PersistentVolumeClaim` is retained until deleted explicitly; `EmptyDir` is deleted with the pod, is meant for tests and requires `flush.mode: Async`. Default: `PersistentVolumeClaim`. Fixed."
                        enum:
                        - PersistentVolumeClaim
                        - EmptyDir
                        type: string
                      volumeAttributesClassName:
                        description: >-
                          The volume attributes class of the volumes; Kubernetes before 1.34 ignores it
                          unless the feature is enabled. Live.
                        maxLength: 253
                        minLength: 1
                        type: string
                      whenFull:
                        description: "What a broker gives up at `diskFullPercent`: `DeleteOldest` deletes messages before they expire, read or not; `RejectSends` deletes only consumed ones, and rejects sends if that is not enough. Default: `RejectSends`. Live."
                        enum:
                        - DeleteOldest
                        - RejectSends
                        - null
                        type: string
                      whenScaled:
                        default: Retain
                        description: "Whether the volumes of replicas removed by a scale-in are retained. Default: `Retain`. Operator."
                        enum:
                        - Retain
                        - Delete
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .size
                      message: required with storage.type PersistentVolumeClaim, for example 10Gi
                      rule: self.type != 'PersistentVolumeClaim' || has(self.size)
                    - fieldPath: .type
                      message: "cannot change: stored messages would be left on the old volume"
                      rule: >-
                        has(self.type) == has(oldSelf.type) && (!has(self.type) || self.type ==
                        oldSelf.type)
                    - fieldPath: .accessMode
                      message: "cannot change: volumes keep their access mode"
                      rule: >-
                        has(self.accessMode) == has(oldSelf.accessMode) && (!has(self.accessMode) ||
                        self.accessMode == oldSelf.accessMode)
                  terminationGracePeriod:
                    description: "How long a broker may take to stop, a duration. Default: `120s`. Restart."
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h|d))+$
                    type: string
                  topicInheritance:
                    default: CopyUnmanaged
                    description: "The topics that a new broker group starts with; users and their ACLs are always copied. Default: `CopyUnmanaged`. Operator."
                    enum:
                    - None
                    - CopyUnmanaged
                    type: string
                required:
                - storage
                type: object
                x-kubernetes-validations:
                - fieldPath: .groups
                  message: must be the number of entries in groupIndexes; to scale, change both
                  rule: "!has(self.groupIndexes) || self.groupIndexes.size() == 0 || self.groupIndexes.size() == self.groups"
                - fieldPath: .remove
                  message: not with groupIndexes, which names the broker groups that stay; remove it
                  rule: "!has(self.groupIndexes) || self.groupIndexes.size() == 0 || !has(self.remove) || self.remove.size() == 0"
                - fieldPath: .replication.mode
                  message: "Sync needs a slave that stores messages too: set replicasPerGroup to 2 or more, or the mode to Async"
                  rule: "!has(self.replication.mode) || self.replication.mode != 'Sync' || !has(self.replicasPerGroup) || self.replicasPerGroup >= 2"
                - fieldPath: .replication.requiredAcks
                  message: only with replication.mode Sync, and at most replicasPerGroup
                  rule: "!has(self.replication.requiredAcks) || (has(self.replication.mode) && self.replication.mode == 'Sync' && (!has(self.replicasPerGroup) || self.replication.requiredAcks <= self.replicasPerGroup))"
                - fieldPath: .replication.minInSyncReplicas
                  message: only with replication.mode Controller, and at most replicasPerGroup
                  rule: "!has(self.replication.minInSyncReplicas) || ((!has(self.replication.mode) || self.replication.mode == 'Controller') && (!has(self.replicasPerGroup) || self.replication.minInSyncReplicas <= self.replicasPerGroup))"
                - fieldPath: .groupNameTemplate
                  message: "cannot change: clients and stored data know groups by it"
                  rule: >-
                    has(self.groupNameTemplate) == has(oldSelf.groupNameTemplate) &&
                    (!has(self.groupNameTemplate) || self.groupNameTemplate == oldSelf.groupNameTemplate)
                - fieldPath: .groupNameTemplate
                  message: must contain {group}, so that each group has its own name
                  rule: >-
                    self.groupNameTemplate.contains('{group}') ||
                    self.groupNameTemplate.contains('{letter}')
                - fieldPath: .flush.mode
                  message: "Sync needs storage.type PersistentVolumeClaim: data that is lost with the pod need not be flushed"
                  rule: >-
                    self.storage.type != 'EmptyDir' || !has(self.flush.mode) || self.flush.mode ==
                    'Async'
                - fieldPath: .config
                  message: >-
                    keys that define a member's identity cannot be set; remove them. Instead of
                    flushDiskType set brokers.flush.mode, of brokerRole brokers.replication.mode, of
                    brokerClusterName clusterName, of brokerName brokers.groupNameTemplate, of
                    listenPort and brokerIP1 listeners
                  rule: "!has(self.config.adminPort) && !has(self.config.adminTokenFile) && !has(self.config.allAckInSyncStateSet) && !has(self.config.archiveDisplace) && !has(self.config.archiveGroups) && !has(self.config.archiveHandover) && !has(self.config.archiveNextGroup) && !has(self.config.archiveOwner) && !has(self.config.archiveRejoin) && !has(self.config.bindAddress) && !has(self.config.brokerClusterName) && !has(self.config.brokerIP1) && !has(self.config.brokerIP2) && !has(self.config.brokerId) && !has(self.config.brokerName) && !has(self.config.brokerPermission) && !has(self.config.brokerRole) && !has(self.config.configRevision) && !has(self.config.controllerAddr) && !has(self.config.enableControllerMode) && !has(self.config.expectedSlaves) && !has(self.config.expectedStoreId) && !has(self.config.flushDiskType) && !has(self.config.haAddress) && !has(self.config.haListenPort) && !has(self.config.haMasterAddress) && !has(self.config.healthPort) && !has(self.config.inSyncReplicas) && !has(self.config.listenPort) && !has(self.config.listeners) && !has(self.config.memberAddress) && !has(self.config.minInSyncReplicas) && !has(self.config.namesrvAddr) && !has(self.config.otherBrokerGroups) && !has(self.config.pastRedirects) && !has(self.config.podIP) && !has(self.config.podName) && !has(self.config.relayedSince) && !has(self.config.secureListenPort) && !has(self.config.storePathCommitLog) && !has(self.config.storePathRootDir)"
                - fieldPath: .config.mappedFileSizeCommitLog
                  message: "cannot change: the files of stored messages have that size"
                  rule: >-
                    has(self.config.mappedFileSizeCommitLog) ==
                    has(oldSelf.config.mappedFileSizeCommitLog) && (!has(self.config.mappedFileSizeCommitLog) ||
                    self.config.mappedFileSizeCommitLog == oldSelf.config.mappedFileSizeCommitLog)
              clusterName:
                description: "The name RocketMQ clients and tools see, 1 to 64 letters, digits, `_`, `-`, `%` and `|`. Default: `metadata.name`. Fixed."
                maxLength: 64
                minLength: 1
                type: string
              commonMetadata:
                description: >-
                  Labels and annotations for every object of the cluster, including pods and
                  volume claims. Restart.
                properties:
                  annotations:
                    additionalProperties:
                      maxLength: 1024
                      nullable: true
                      type: string
                    description: >-
                      Annotations. Those of a more specific field, such as `podTemplate`, take
                      precedence.
                    maxProperties: 64
                    type: object
                  labels:
                    additionalProperties:
                      maxLength: 1024
                      nullable: true
                      type: string
                    description: Labels. Those that the operator sets itself are rejected.
                    maxProperties: 64
                    type: object
                type: object
              console:
                description: >-
                  The web console on Kubernetes; `gantry up` serves a console regardless of this
                  field.
                properties:
                  enabled:
                    description: "Whether the console is deployed. Default: false. Live."
                    type: boolean
                  hosts:
                    description: >-
                      Host names that browsers may use besides those of its Service, such as that of
                      an Ingress; at most 16. Restart.
                    items:
                      maxLength: 253
                      minLength: 1
                      type: string
                    maxItems: 16
                    type: array
                  networkPolicyPeers:
                    description: "NetworkPolicy peers that may connect. Default: those of the listener `internal`. Live."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  passwordSecretRef:
                    description: "A Secret with the login password under the key `password`. Where `acl` is enforced, administrators log in as users of the cluster instead. Default: a random password in the Secret `<name>-console`. Restart."
                    properties:
                      name:
                        description: The name of the Secret.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  podTemplate:
                    description: >-
                      A partial PodTemplateSpec, merged last; the console's own container is called
                      `console`. Restart.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  readOnly:
                    description: "Whether the console rejects all changes. Default: false. Restart."
                    type: boolean
                  resources:
                    description: CPU and memory of the console. Restart.
                    properties:
                      limits:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: The maximum amounts by resource.
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: "The requested amounts by resource, such as `cpu: 500m`. Default: a small amount of CPU and of memory, each unless it has a limit."
                        maxProperties: 64
                        type: object
                    type: object
                  scheduling:
                    description: Pod scheduling of the console. Restart.
                    properties:
                      affinity:
                        description: Affinity of the pods, in addition to `antiAffinity` and `zones`.
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    type: array
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                        type: object
                      antiAffinity:
                        description: "Whether the replicas of one broker group, or the pods of another role, run on different nodes. With `Preferred`, brokers and controllers share a node only if no other can take them. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      minZones:
                        description: "The number of zones to spread over, even while fewer have nodes: a pod then stays `Pending` instead of sharing a zone. It becomes `minDomains` of the spread constraint. Requires `zoneSpread: Required`."
                        format: int32
                        maximum: 16
                        minimum: 1
                        type: integer
                      nodeSelector:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        description: Labels that a node must have.
                        maxProperties: 64
                        type: object
                      priorityClassName:
                        description: Priority class of the pods.
                        maxLength: 253
                        minLength: 1
                        type: string
                      runtimeClassName:
                        description: Runtime class of the pods.
                        maxLength: 253
                        minLength: 1
                        type: string
                      schedulerName:
                        description: Scheduler of the pods.
                        maxLength: 253
                        minLength: 1
                        type: string
                      tolerations:
                        description: Tolerations of the pods.
                        items:
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              type: integer
                            value:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        description: Topology spread constraints of the pods, in addition to `zoneSpread`.
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    nullable: true
                                    type: string
                                  type: object
                              type: object
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                            maxSkew:
                              type: integer
                            minDomains:
                              type: integer
                            nodeAffinityPolicy:
                              type: string
                            nodeTaintsPolicy:
                              type: string
                            topologyKey:
                              type: string
                            whenUnsatisfiable:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      zoneSpread:
                        description: "Whether pods are spread over zones. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      zones:
                        description: "Pins each broker group to one zone: broker group g runs in the zone at index g modulo the length of this list. Requires `zoneSpread: Disabled`."
                        items:
                          maxLength: 63
                          minLength: 1
                          type: string
                        maxItems: 64
                        type: array
                    type: object
                  serviceAccountName:
                    description: "A service account that lets the console show conditions and events, and request restarts. Default: no access to Kubernetes. Restart."
                    maxLength: 253
                    minLength: 1
                    type: string
                  trustedHeader:
                    description: "Lets an authenticating proxy, such as oauth2-proxy, name the user in a header. Needs an enforced `acl`, and gives the console's pod the super user's password. Default: no header is trusted. Restart."
                    properties:
                      from:
                        description: >-
                          The proxy's addresses or CIDR ranges; at most 16. They can log in as any user.
                          Restart.
                        items:
                          maxLength: 64
                          minLength: 1
                          type: string
                        maxItems: 16
                        minItems: 1
                        type: array
                      name:
                        description: The header's name, such as `X-Forwarded-Email`. Restart.
                        maxLength: 64
                        minLength: 1
                        type: string
                    required:
                    - from
                    - name
                    type: object
                type: object
              controllers:
                description: "The controllers, which elect masters; only with `brokers.replication.mode: Controller`."
                properties:
                  failover:
                    default:
                      onControllerLoss: KeepServing
                      unclean: Never
                    description: Failover timing and policies.
                    properties:
                      electionTimeout:
                        description: "The time without heartbeats after which a master is replaced, a duration up to 2m and more than 500ms longer than `leaseDuration`. Default: `3s`. Live."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      heartbeatInterval:
                        description: "The interval between a broker's heartbeats, a duration between 50ms and 10s. Default: `500ms`. Live."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      leaseDuration:
                        description: "How long a master may acknowledge messages without a successful heartbeat, a duration up to 1m and longer than `heartbeatInterval`. Default: `2s`. Live."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      onControllerLoss:
                        default: KeepServing
                        description: "The behavior of masters while no controller is reachable. Default: `KeepServing`. Live."
                        enum:
                        - KeepServing
                        - StopWrites
                        type: string
                      unclean:
                        default: Never
                        description: "Whether an administrator may promote a replica that may lack acknowledged messages. Default: `Never`. Live."
                        enum:
                        - Never
                        - Manual
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .electionTimeout
                      message: "must be more than 500ms longer than leaseDuration: two masters could acknowledge"
                      rule: "(has(self.electionTimeout) ? self.electionTimeout : \"3s\").contains('d') || (has(self.leaseDuration) ? self.leaseDuration : \"2s\").contains('d') || duration(has(self.electionTimeout) ? self.electionTimeout : \"3s\") > duration(has(self.leaseDuration) ? self.leaseDuration : \"2s\") + duration('500ms')"
                    - fieldPath: .leaseDuration
                      message: "must be longer than heartbeatInterval: every lease would expire"
                      rule: "(has(self.leaseDuration) ? self.leaseDuration : \"2s\").contains('d') || (has(self.heartbeatInterval) ? self.heartbeatInterval : \"500ms\").contains('d') || duration(has(self.leaseDuration) ? self.leaseDuration : \"2s\") > duration(has(self.heartbeatInterval) ? self.heartbeatInterval : \"500ms\") + duration('0s')"
                  podTemplate:
                    description: >-
                      A partial PodTemplateSpec, merged last; the controller's own container is
                      called `controller`. Restart.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  replicas:
                    default: 3
                    description: "The number of controllers: 1, 3 or 5. Default: 3. Staged."
                    format: int32
                    maximum: 5
                    minimum: 1
                    type: integer
                  resources:
                    default: {}
                    description: CPU and memory of each controller. Restart.
                    properties:
                      limits:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: The maximum amounts by resource.
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: "The requested amounts by resource, such as `cpu: 500m`. Default: a small amount of CPU and of memory, each unless it has a limit."
                        maxProperties: 64
                        type: object
                    type: object
                  scheduling:
                    default: {}
                    description: Pod scheduling of the controllers. Restart.
                    properties:
                      affinity:
                        description: Affinity of the pods, in addition to `antiAffinity` and `zones`.
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    type: array
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                        type: object
                      antiAffinity:
                        description: "Whether the replicas of one broker group, or the pods of another role, run on different nodes. With `Preferred`, brokers and controllers share a node only if no other can take them. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      minZones:
                        description: "The number of zones to spread over, even while fewer have nodes: a pod then stays `Pending` instead of sharing a zone. It becomes `minDomains` of the spread constraint. Requires `zoneSpread: Required`."
                        format: int32
                        maximum: 16
                        minimum: 1
                        type: integer
                      nodeSelector:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        description: Labels that a node must have.
                        maxProperties: 64
                        type: object
                      priorityClassName:
                        description: Priority class of the pods.
                        maxLength: 253
                        minLength: 1
                        type: string
                      runtimeClassName:
                        description: Runtime class of the pods.
                        maxLength: 253
                        minLength: 1
                        type: string
                      schedulerName:
                        description: Scheduler of the pods.
                        maxLength: 253
                        minLength: 1
                        type: string
                      tolerations:
                        description: Tolerations of the pods.
                        items:
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              type: integer
                            value:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        description: Topology spread constraints of the pods, in addition to `zoneSpread`.
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    nullable: true
                                    type: string
                                  type: object
                              type: object
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                            maxSkew:
                              type: integer
                            minDomains:
                              type: integer
                            nodeAffinityPolicy:
                              type: string
                            nodeTaintsPolicy:
                              type: string
                            topologyKey:
                              type: string
                            whenUnsatisfiable:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      zoneSpread:
                        description: "Whether pods are spread over zones. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      zones:
                        description: "Pins each broker group to one zone: broker group g runs in the zone at index g modulo the length of this list. Requires `zoneSpread: Disabled`."
                        items:
                          maxLength: 63
                          minLength: 1
                          type: string
                        maxItems: 64
                        type: array
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .zones
                      message: "needs zoneSpread Disabled: a group in one zone cannot be spread over zones"
                      rule: "!has(self.zones) || self.zones.size() == 0 || (has(self.zoneSpread) && self.zoneSpread == 'Disabled')"
                  storage:
                    default:
                      size: 2Gi
                    description: The volumes of the controllers.
                    properties:
                      size:
                        default: 2Gi
                        description: "The size of each volume, a quantity. Default: `2Gi`. Staged; volumes only grow."
                        maxLength: 32
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]iB?|[kMGTPE]|[eE]\+?[0-9]+)?$
                        x-kubernetes-int-or-string: true
                      storageClassName:
                        description: "The storage class of the volumes. Default: that of the Kubernetes cluster. Fixed."
                        maxLength: 253
                        minLength: 1
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .size
                      message: "cannot shrink: volumes only grow"
                      rule: "!has(self.size) || !has(oldSelf.size) || (type(self.size) == int ? quantity('0').add(self.size) : quantity(self.size.replace('B', ''))).compareTo((type(oldSelf.size) == int ? quantity('0').add(oldSelf.size) : quantity(oldSelf.size.replace('B', '')))) >= 0"
                    - fieldPath: .storageClassName
                      message: "cannot change: volumes keep their class"
                      rule: >-
                        has(self.storageClassName) == has(oldSelf.storageClassName) &&
                        (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName)
                type: object
                x-kubernetes-validations:
                - fieldPath: .replicas
                  message: must be 1, 3 or 5
                  rule: self.replicas in [1, 3, 5]
              deletion:
                default: {}
                description: The handling of volumes when the cluster is deleted, and deletion protection.
                properties:
                  policy:
                    default: Retain
                    description: "Whether the brokers' volumes are retained. Default: `Retain`. Operator."
                    enum:
                    - Retain
                    - Delete
                    type: string
                  protection:
                    default: false
                    description: "While true, deleting the cluster is rejected; without the admission policy of the chart `gantry-crds`, the deletion stays pending instead. Default: false. Operator."
                    type: boolean
                type: object
              dns:
                default: {}
                description: DNS settings of the Kubernetes cluster.
                properties:
                  clusterDomain:
                    default: cluster.local
                    description: "The domain of the Kubernetes cluster. Default: `cluster.local`. Restart."
                    maxLength: 253
                    minLength: 1
                    type: string
                type: object
              gateway:
                description: The gateway for MQTT and AMQP 1.0 (JMS).
                properties:
                  autoscaling:
                    description: "Scales the number of pods with their CPU load and overrides `replicas`; requires `resources.requests.cpu`. Default: off. Live."
                    properties:
                      max:
                        description: The maximum number of pods, 1 to 64.
                        format: int32
                        maximum: 64
                        minimum: 1
                        type: integer
                      min:
                        description: The minimum number of pods, 1 to 64.
                        format: int32
                        maximum: 64
                        minimum: 1
                        type: integer
                      targetCPUPercent:
                        description: "The target CPU utilization, in percent of the request, 1 to 100. Default: 70."
                        format: int32
                        maximum: 100
                        minimum: 1
                        type: integer
                    required:
                    - max
                    - min
                    type: object
                  config:
                    description: Additional settings by key, at most 128. Restart.
                    maxProperties: 128
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  enabled:
                    description: "Whether the servers are deployed. Default: false. Live."
                    type: boolean
                  networkPolicyPeers:
                    description: "NetworkPolicy peers that may connect. Default: those of the listener `internal`. Live."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  podTemplate:
                    description: >-
                      A partial PodTemplateSpec, merged last; the main container is called `proxy` or
                      `gateway`. Restart.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  replicas:
                    description: "The number of pods, 1 to 64. Default: 2. Live."
                    format: int32
                    maximum: 64
                    minimum: 1
                    type: integer
                  resources:
                    description: CPU and memory of each pod. Restart.
                    properties:
                      limits:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: The maximum amounts by resource.
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: "The requested amounts by resource, such as `cpu: 500m`. Default: a small amount of CPU and of memory, each unless it has a limit."
                        maxProperties: 64
                        type: object
                    type: object
                  scheduling:
                    description: Pod scheduling. Restart.
                    properties:
                      affinity:
                        description: Affinity of the pods, in addition to `antiAffinity` and `zones`.
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    type: array
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                        type: object
                      antiAffinity:
                        description: "Whether the replicas of one broker group, or the pods of another role, run on different nodes. With `Preferred`, brokers and controllers share a node only if no other can take them. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      minZones:
                        description: "The number of zones to spread over, even while fewer have nodes: a pod then stays `Pending` instead of sharing a zone. It becomes `minDomains` of the spread constraint. Requires `zoneSpread: Required`."
                        format: int32
                        maximum: 16
                        minimum: 1
                        type: integer
                      nodeSelector:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        description: Labels that a node must have.
                        maxProperties: 64
                        type: object
                      priorityClassName:
                        description: Priority class of the pods.
                        maxLength: 253
                        minLength: 1
                        type: string
                      runtimeClassName:
                        description: Runtime class of the pods.
                        maxLength: 253
                        minLength: 1
                        type: string
                      schedulerName:
                        description: Scheduler of the pods.
                        maxLength: 253
                        minLength: 1
                        type: string
                      tolerations:
                        description: Tolerations of the pods.
                        items:
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              type: integer
                            value:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        description: Topology spread constraints of the pods, in addition to `zoneSpread`.
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    nullable: true
                                    type: string
                                  type: object
                              type: object
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                            maxSkew:
                              type: integer
                            minDomains:
                              type: integer
                            nodeAffinityPolicy:
                              type: string
                            nodeTaintsPolicy:
                              type: string
                            topologyKey:
                              type: string
                            whenUnsatisfiable:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      zoneSpread:
                        description: "Whether pods are spread over zones. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      zones:
                        description: "Pins each broker group to one zone: broker group g runs in the zone at index g modulo the length of this list. Requires `zoneSpread: Disabled`."
                        items:
                          maxLength: 63
                          minLength: 1
                          type: string
                        maxItems: 64
                        type: array
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .zones
                      message: "needs zoneSpread Disabled: a group in one zone cannot be spread over zones"
                      rule: "!has(self.zones) || self.zones.size() == 0 || (has(self.zoneSpread) && self.zoneSpread == 'Disabled')"
                  service:
                    description: The Service in front of the pods.
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        description: Annotations of the Service. Live.
                        maxProperties: 64
                        type: object
                      tls:
                        description: TLS settings of the Service's ports.
                        properties:
                          mode:
                            description: >-
                              Whether clients may or must use TLS. Without it, they must if the Service is
                              reachable from outside Kubernetes, or if the listener `internal` requires TLS. Live.
                            enum:
                            - Disabled
                            - Permissive
                            - Required
                            type: string
                        required:
                        - mode
                        type: object
                      type:
                        description: "The type of the Service. Default: `ClusterIP`. Live."
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                type: object
              image:
                default: {}
                description: Container image settings.
                properties:
                  overrides:
                    default: {}
                    description: >-
                      Full image references, optionally with a digest, that replace prefix and
                      version. Restart.
                    properties:
                      broker:
                        description: The broker's image.
                        maxLength: 512
                        minLength: 1
                        type: string
                      console:
                        description: The console's image, which is the image of the `gantry` CLI.
                        maxLength: 512
                        minLength: 1
                        type: string
                      controller:
                        description: The controller's image.
                        maxLength: 512
                        minLength: 1
                        type: string
                      gateway:
                        description: The gateway's image.
                        maxLength: 512
                        minLength: 1
                        type: string
                      namesrv:
                        description: The name server's image.
                        maxLength: 512
                        minLength: 1
                        type: string
                      proxy:
                        description: The proxy's image.
                        maxLength: 512
                        minLength: 1
                        type: string
                    type: object
                  prefix:
                    description: "The prefix of the image names `gantry-broker`, `gantry-namesrv` and so on. Default: the operator's setting. Restart."
                    maxLength: 253
                    type: string
                  pullPolicy:
                    default: IfNotPresent
                    description: "When images are pulled. Default: `IfNotPresent`. Restart."
                    enum:
                    - Always
                    - IfNotPresent
                    - Never
                    type: string
                  pullSecrets:
                    description: Secrets for the registry, in the cluster's namespace. Restart.
                    items:
                      description: A Secret for the registry.
                      properties:
                        name:
                          description: The name of the Secret.
                          maxLength: 253
                          minLength: 1
                          type: string
                      required:
                      - name
                      type: object
                    maxItems: 64
                    type: array
                type: object
              listeners:
                default:
                - loadBalancer: {}
                  name: internal
                  nodePort:
                    addressType: ExternalIP
                  port: 10911
                  tls: {}
                  type: PodService
                description: "The listeners through which clients reach brokers, at most 8; one must be named `internal`. Default: one of type `PodService` at 10911. Restart."
                items:
                  description: One way for clients to reach every broker.
                  properties:
                    advertised:
                      description: The address advertised to clients instead of the discovered one. Live.
                      properties:
                        hostTemplate:
                          description: >-
                            The host, with `{cluster}`, `{group}`, `{ordinal}`, `{pod}`, `{node}` and
                            `{zone}`.
                          maxLength: 253
                          minLength: 1
                          type: string
                        portTemplate:
                          description: "The port, with `{group}` and `{ordinal}`. Default: the listener's `port`."
                          maxLength: 64
                          minLength: 1
                          type: string
                      type: object
                    loadBalancer:
                      default: {}
                      description: Settings for type `LoadBalancer`.
                      properties:
                        annotations:
                          additionalProperties:
                            maxLength: 1024
                            nullable: true
                            type: string
                          description: >-
                            Annotations of the Service, with the placeholders of `advertised.hostTemplate`.
                            Live.
                          maxProperties: 64
                          type: object
                        class:
                          description: "The load balancer class. Default: that of the Kubernetes cluster. Fixed."
                          maxLength: 253
                          minLength: 1
                          type: string
                        sourceRanges:
                          description: "The addresses that may connect, such as `203.0.113.0/24`. Default: any. Live."
                          items:
                            maxLength: 64
                            minLength: 1
                            type: string
                          maxItems: 64
                          type: array
                      type: object
                    name:
                      description: "The listener's name: a lower-case letter followed by up to 11 letters and digits."
                      maxLength: 12
                      pattern: ^[a-z][a-z0-9]{0,11}$
                      type: string
                    nameServerPort:
                      description: "The name server port that returns this listener's addresses in routes. Default: 9876 plus the listener's index in the list. Restart."
                      format: int32
                      maximum: 65535
                      minimum: 1024
                      type: integer
                    networkPolicyPeers:
                      description: "NetworkPolicy peers that may connect. All listeners share one container port of the broker, which is open to the peers of every listener, and to anyone if one listener has no peers. Name server ports are restricted per listener. Default: any. Live."
                      items:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      maxItems: 64
                      type: array
                    nodePort:
                      default: {}
                      description: Settings for type `NodePort`.
                      properties:
                        addressType:
                          default: ExternalIP
                          description: "The node address that is advertised to clients. Default: `ExternalIP`. Live."
                          enum:
                          - ExternalIP
                          - InternalIP
                          type: string
                        base:
                          description: "The first node port; a broker uses this plus 10 times its broker group index plus its ordinal. Default: allocated by Kubernetes. Live."
                          format: int32
                          maximum: 65535
                          minimum: 1024
                          type: integer
                      type: object
                    port:
                      default: 10911
                      description: "The port that clients connect to, 1024 to 65535; RocketMQ's VIP channel uses this port minus 2. Default: 10911. Restart of brokers if the listener is named `internal` or has type `HostNetwork`, otherwise live."
                      format: int32
                      maximum: 65535
                      minimum: 1024
                      type: integer
                    tls:
                      default: {}
                      description: TLS settings of the listener.
                      properties:
                        mode:
                          description: "Whether clients may or must use TLS. Default: `Permissive` with the types `PodService`, `PodIP` and `NodeLocal`, otherwise `Required`, as it is beside a `Required` listener of type `HostNetwork` or `PodIP`. Live."
                          enum:
                          - Disabled
                          - Permissive
                          - Required
                          type: string
                      type: object
                    type:
                      description: "How a broker is reached: at its pod (`PodIP`), its own Service (`PodService`), a port of its node (`NodePort`), its own load balancer (`LoadBalancer`), on the node's network (`HostNetwork`), at an address built from a template (`Template`) or through a relay on the client's node (`NodeLocal`). Live, but a change to or from `HostNetwork` restarts brokers."
                      enum:
                      - PodIP
                      - PodService
                      - NodePort
                      - LoadBalancer
                      - HostNetwork
                      - Template
                      - NodeLocal
                      type: string
                  required:
                  - name
                  - type
                  type: object
                  x-kubernetes-validations:
                  - fieldPath: .port
                    message: is taken by replication, health or administration; choose another
                    rule: "!(self.port in [5557, 5558, 5559, 5560, 10912, 10914])"
                  - fieldPath: .advertised
                    message: a listener of type Template needs advertised.hostTemplate
                    rule: >-
                      self.type != 'Template' || (has(self.advertised) &&
                      has(self.advertised.hostTemplate))
                  - fieldPath: .loadBalancer.class
                    message: "cannot change: a load balancer keeps its class; give the listener another name"
                    rule: >-
                      has(self.loadBalancer.class) == has(oldSelf.loadBalancer.class) &&
                      (!has(self.loadBalancer.class) || self.loadBalancer.class == oldSelf.loadBalancer.class)
                maxItems: 8
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              logging:
                default: {}
                description: Logging of the servers.
                properties:
                  format:
                    default: Json
                    description: "The format of log lines. Default: `Json`. Restart."
                    enum:
                    - Json
                    - Text
                    type: string
                  level:
                    default: info
                    description: "The minimum severity that is logged. Default: `info`. Restart of name servers, one by one; brokers apply it live."
                    enum:
                    - error
                    - warn
                    - info
                    - debug
                    - trace
                    type: string
                type: object
              masterService:
                default: {}
                description: One Service per broker group that always points to its master. Live.
                properties:
                  enabled:
                    default: false
                    description: "Whether the feature is enabled. Default: false. Live."
                    type: boolean
                type: object
              monitoring:
                default: {}
                description: Objects created for Prometheus and Grafana.
                properties:
                  dashboards:
                    default: {}
                    description: >-
                      A dashboard for Grafana, as a ConfigMap with the label `grafana_dashboard`, by
                      which Grafana's sidecar finds it.
                    properties:
                      enabled:
                        default: false
                        description: "Whether the feature is enabled. Default: false. Live."
                        type: boolean
                    type: object
                  podMonitor:
                    default: {}
                    description: A PodMonitor for all pods.
                    properties:
                      enabled:
                        default: false
                        description: "Whether the PodMonitor is created. Default: false. Live."
                        type: boolean
                      interval:
                        description: "The scrape interval, a duration. Default: `30s`. Live."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      labels:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        description: Labels by which Prometheus selects the PodMonitor. Live.
                        maxProperties: 64
                        type: object
                    type: object
                  prometheusRule:
                    default: {}
                    description: A PrometheusRule with alerts.
                    properties:
                      enabled:
                        default: false
                        description: "Whether the PrometheusRule is created. Default: false. Live."
                        type: boolean
                      labels:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        description: Labels by which Prometheus selects the PrometheusRule. Live.
                        maxProperties: 64
                        type: object
                      runbookUrl:
                        description: "The URL of the page `docs/troubleshooting.md`, for the alerts' `runbook_url`. Default: that relative path. Live."
                        maxLength: 512
                        minLength: 1
                        type: string
                    type: object
                type: object
              nameServers:
                default: {}
                description: The name servers.
                properties:
                  config:
                    default: {}
                    description: Additional name server settings by key, at most 128. Live or restart, by key.
                    maxProperties: 128
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  external:
                    description: "Other name servers, host:port, at most 9, that the brokers also register with: those of the cluster that `gantry migrate` replaces. Live."
                    items:
                      maxLength: 259
                      minLength: 3
                      type: string
                    maxItems: 9
                    type: array
                  externalAccess:
                    default: ReadOnly
                    description: "The clients that external name servers route to the brokers: `ReadOnly`: consumers; `ReadWrite`: producers too. Default: `ReadOnly`. Live."
                    enum:
                    - ReadOnly
                    - ReadWrite
                    type: string
                  externalListener:
                    default: internal
                    description: "The listener whose addresses external name servers give to clients. Default: `internal`. Live."
                    maxLength: 12
                    minLength: 1
                    type: string
                  podTemplate:
                    description: >-
                      A partial PodTemplateSpec, merged last; the name server's own container is
                      called `namesrv`. Restart.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  replicas:
                    default: 3
                    description: "The number of name servers, 1 to 9. Default: 3. Staged; no broker restarts."
                    format: int32
                    maximum: 9
                    minimum: 1
                    type: integer
                  resources:
                    default: {}
                    description: CPU and memory of each name server. Restart.
                    properties:
                      limits:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: The maximum amounts by resource.
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: "The requested amounts by resource, such as `cpu: 500m`. Default: a small amount of CPU and of memory, each unless it has a limit."
                        maxProperties: 64
                        type: object
                    type: object
                  scheduling:
                    default: {}
                    description: Pod scheduling of the name servers. Restart.
                    properties:
                      affinity:
                        description: Affinity of the pods, in addition to `antiAffinity` and `zones`.
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    type: array
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                        type: object
                      antiAffinity:
                        description: "Whether the replicas of one broker group, or the pods of another role, run on different nodes. With `Preferred`, brokers and controllers share a node only if no other can take them. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      minZones:
                        description: "The number of zones to spread over, even while fewer have nodes: a pod then stays `Pending` instead of sharing a zone. It becomes `minDomains` of the spread constraint. Requires `zoneSpread: Required`."
                        format: int32
                        maximum: 16
                        minimum: 1
                        type: integer
                      nodeSelector:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        description: Labels that a node must have.
                        maxProperties: 64
                        type: object
                      priorityClassName:
                        description: Priority class of the pods.
                        maxLength: 253
                        minLength: 1
                        type: string
                      runtimeClassName:
                        description: Runtime class of the pods.
                        maxLength: 253
                        minLength: 1
                        type: string
                      schedulerName:
                        description: Scheduler of the pods.
                        maxLength: 253
                        minLength: 1
                        type: string
                      tolerations:
                        description: Tolerations of the pods.
                        items:
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              type: integer
                            value:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        description: Topology spread constraints of the pods, in addition to `zoneSpread`.
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    nullable: true
                                    type: string
                                  type: object
                              type: object
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                            maxSkew:
                              type: integer
                            minDomains:
                              type: integer
                            nodeAffinityPolicy:
                              type: string
                            nodeTaintsPolicy:
                              type: string
                            topologyKey:
                              type: string
                            whenUnsatisfiable:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      zoneSpread:
                        description: "Whether pods are spread over zones. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      zones:
                        description: "Pins each broker group to one zone: broker group g runs in the zone at index g modulo the length of this list. Requires `zoneSpread: Disabled`."
                        items:
                          maxLength: 63
                          minLength: 1
                          type: string
                        maxItems: 64
                        type: array
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .zones
                      message: "needs zoneSpread Disabled: a group in one zone cannot be spread over zones"
                      rule: "!has(self.zones) || self.zones.size() == 0 || (has(self.zoneSpread) && self.zoneSpread == 'Disabled')"
                  warmUp:
                    description: "The longest time a starting name server waits for brokers to register before it becomes ready; it ends early once registrations stop arriving. A duration up to `10m`. Default: `10s`. Restart."
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h|d))+$
                    type: string
                type: object
              namespaceLimits:
                description: >-
                  What each namespace of `allowedNamespaces` may own. Lowering a limit deletes
                  nothing. Operator.
                properties:
                  groups:
                    description: "The number of consumer groups. Default: unlimited."
                    format: int32
                    maximum: 1000000
                    minimum: 0
                    type: integer
                  queues:
                    description: "The sum of its topics' `readQueues`. Default: unlimited."
                    format: int32
                    maximum: 1000000
                    minimum: 0
                    type: integer
                  topics:
                    description: "The number of topics. Default: unlimited."
                    format: int32
                    maximum: 1000000
                    minimum: 0
                    type: integer
                  users:
                    description: "The number of users. Default: unlimited."
                    format: int32
                    maximum: 1000000
                    minimum: 0
                    type: integer
                type: object
              networkPolicy:
                default: {}
                description: Whether NetworkPolicies are created. Live.
                properties:
                  enabled:
                    default: true
                    description: "Whether the feature is enabled. Default: true. Live."
                    type: boolean
                type: object
              paused:
                default: false
                description: "While true, the operator changes nothing in the cluster, except that it reopens a Service that it closed for a lost master, and finishes a move of keys that has closed queues. The pods keep running, and deleting the cluster still works. Default: false. Operator."
                type: boolean
              podDisruptionBudget:
                default: {}
                description: Whether PodDisruptionBudgets are created. Live.
                properties:
                  enabled:
                    default: true
                    description: "Whether the feature is enabled. Default: true. Live."
                    type: boolean
                type: object
              proxy:
                description: >-
                  The proxy, for gRPC clients and for Java clients that can reach only one
                  address.
                properties:
                  autoscaling:
                    description: "Scales the number of pods with their CPU load and overrides `replicas`; requires `resources.requests.cpu`. Default: off. Live."
                    properties:
                      max:
                        description: The maximum number of pods, 1 to 64.
                        format: int32
                        maximum: 64
                        minimum: 1
                        type: integer
                      min:
                        description: The minimum number of pods, 1 to 64.
                        format: int32
                        maximum: 64
                        minimum: 1
                        type: integer
                      targetCPUPercent:
                        description: "The target CPU utilization, in percent of the request, 1 to 100. Default: 70."
                        format: int32
                        maximum: 100
                        minimum: 1
                        type: integer
                    required:
                    - max
                    - min
                    type: object
                  config:
                    description: Additional settings by key, at most 128. Restart.
                    maxProperties: 128
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  enabled:
                    description: "Whether the servers are deployed. Default: false. Live."
                    type: boolean
                  networkPolicyPeers:
                    description: "NetworkPolicy peers that may connect. Default: those of the listener `internal`. Live."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  podTemplate:
                    description: >-
                      A partial PodTemplateSpec, merged last; the main container is called `proxy` or
                      `gateway`. Restart.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  remoting:
                    description: "Port 8080, the one address for Java clients of the remoting protocol. Default: reachable only inside Kubernetes."
                    properties:
                      advertised:
                        description: "The address at which clients reach the port, as `host:port`; required with the Service type `NodePort`. Default: the address of the Service, or of its load balancer. Restart."
                        maxLength: 261
                        minLength: 1
                        type: string
                      enabled:
                        description: "Whether the proxy serves the port. Default: true. Restart."
                        type: boolean
                      service:
                        description: >-
                          The port's own Service, `NAME-remoting`. `proxy.service` never exposes this
                          port.
                        properties:
                          annotations:
                            additionalProperties:
                              maxLength: 1024
                              nullable: true
                              type: string
                            description: Annotations of the Service. Live.
                            maxProperties: 64
                            type: object
                          nodePort:
                            description: The port on each node, 1 to 65535; required with the type `NodePort`. Live.
                            format: int32
                            maximum: 65535
                            minimum: 1
                            type: integer
                          tls:
                            description: TLS settings of the port.
                            properties:
                              mode:
                                description: >-
                                  Whether clients may or must use TLS. Without it, they must if the Service is
                                  reachable from outside Kubernetes, or if the listener `internal` requires TLS. Live.
                                enum:
                                - Disabled
                                - Permissive
                                - Required
                                type: string
                            required:
                            - mode
                            type: object
                          type:
                            description: "The type of the Service, which determines the default of `advertised`. Default: `ClusterIP`. Restart."
                            enum:
                            - ClusterIP
                            - NodePort
                            - LoadBalancer
                            type: string
                        type: object
                    type: object
                  replicas:
                    description: "The number of pods, 1 to 64. Default: 2. Live."
                    format: int32
                    maximum: 64
                    minimum: 1
                    type: integer
                  resources:
                    description: CPU and memory of each pod. Restart.
                    properties:
                      limits:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: The maximum amounts by resource.
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: "The requested amounts by resource, such as `cpu: 500m`. Default: a small amount of CPU and of memory, each unless it has a limit."
                        maxProperties: 64
                        type: object
                    type: object
                  scheduling:
                    description: Pod scheduling. Restart.
                    properties:
                      affinity:
                        description: Affinity of the pods, in addition to `antiAffinity` and `zones`.
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    type: array
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                        type: object
                      antiAffinity:
                        description: "Whether the replicas of one broker group, or the pods of another role, run on different nodes. With `Preferred`, brokers and controllers share a node only if no other can take them. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      minZones:
                        description: "The number of zones to spread over, even while fewer have nodes: a pod then stays `Pending` instead of sharing a zone. It becomes `minDomains` of the spread constraint. Requires `zoneSpread: Required`."
                        format: int32
                        maximum: 16
                        minimum: 1
                        type: integer
                      nodeSelector:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        description: Labels that a node must have.
                        maxProperties: 64
                        type: object
                      priorityClassName:
                        description: Priority class of the pods.
                        maxLength: 253
                        minLength: 1
                        type: string
                      runtimeClassName:
                        description: Runtime class of the pods.
                        maxLength: 253
                        minLength: 1
                        type: string
                      schedulerName:
                        description: Scheduler of the pods.
                        maxLength: 253
                        minLength: 1
                        type: string
                      tolerations:
                        description: Tolerations of the pods.
                        items:
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              type: integer
                            value:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        description: Topology spread constraints of the pods, in addition to `zoneSpread`.
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    nullable: true
                                    type: string
                                  type: object
                              type: object
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                            maxSkew:
                              type: integer
                            minDomains:
                              type: integer
                            nodeAffinityPolicy:
                              type: string
                            nodeTaintsPolicy:
                              type: string
                            topologyKey:
                              type: string
                            whenUnsatisfiable:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      zoneSpread:
                        description: "Whether pods are spread over zones. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      zones:
                        description: "Pins each broker group to one zone: broker group g runs in the zone at index g modulo the length of this list. Requires `zoneSpread: Disabled`."
                        items:
                          maxLength: 63
                          minLength: 1
                          type: string
                        maxItems: 64
                        type: array
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .zones
                      message: "needs zoneSpread Disabled: a group in one zone cannot be spread over zones"
                      rule: "!has(self.zones) || self.zones.size() == 0 || (has(self.zoneSpread) && self.zoneSpread == 'Disabled')"
                  service:
                    description: The Service in front of the pods.
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        description: Annotations of the Service. Live.
                        maxProperties: 64
                        type: object
                      tls:
                        description: TLS settings of the Service's ports.
                        properties:
                          mode:
                            description: >-
                              Whether clients may or must use TLS. Without it, they must if the Service is
                              reachable from outside Kubernetes, or if the listener `internal` requires TLS. Live.
                            enum:
                            - Disabled
                            - Permissive
                            - Required
                            type: string
                        required:
                        - mode
                        type: object
                      type:
                        description: "The type of the Service. Default: `ClusterIP`. Live."
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                type: object
              relay:
                description: The relays, one per node; only with a listener of type `NodeLocal`.
                properties:
                  nodeSelector:
                    additionalProperties:
                      maxLength: 1024
                      nullable: true
                      type: string
                    description: "Labels that a node must have. Clients on other nodes cannot reach the brokers, and the cluster's own brokers, proxies, gateways and console are clients too. Default: every Linux node. Restart."
                    maxProperties: 64
                    type: object
                  podTemplate:
                    description: >-
                      A partial PodTemplateSpec, merged last; the relay's own container is called
                      `relay`. Restart.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  priorityClassName:
                    description: >-
                      Priority class of the pods. With a high one, a relay also starts on a full
                      node. Restart.
                    maxLength: 253
                    minLength: 1
                    type: string
                  resources:
                    default: {}
                    description: CPU and memory of each pod. Restart.
                    properties:
                      limits:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: The maximum amounts by resource.
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: "The requested amounts by resource, such as `cpu: 500m`. Default: a small amount of CPU and of memory, each unless it has a limit."
                        maxProperties: 64
                        type: object
                    type: object
                  tolerations:
                    description: "Tolerations of the pods. Default: all taints are tolerated. Restart."
                    items:
                      properties:
                        effect:
                          type: string
                        key:
                          type: string
                        operator:
                          type: string
                        tolerationSeconds:
                          type: integer
                        value:
                          type: string
                      type: object
                    maxItems: 64
                    type: array
                type: object
              restore:
                description: >-
                  What a new cluster starts with. Broker groups that have served clients ignore
                  it.
                properties:
                  allowMissingMessages:
                    description: "Whether the copy may leave out the messages up to damage or a gap in `from`. Otherwise it waits, and reports what it would lack. Default: false. Live."
                    type: boolean
                  from:
                    description: >-
                      An archive to copy. It is only read, and the cluster's own `archive` must be
                      empty or absent.
                    properties:
                      caSecretRef:
                        description: >-
                          The Secret whose `ca.crt` is trusted for the storage server, in addition to the
                          public CAs. Restart.
                        properties:
                          name:
                            description: The name of the Secret.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                      credentials:
                        description: "The source of credentials. Default: the brokers' environment variables, such as `AWS_ACCESS_KEY_ID`."
                        properties:
                          secretRef:
                            description: >-
                              The Secret with one key per credential, named like its environment variable,
                              such as `AWS_ACCESS_KEY_ID`. Restart.
                            properties:
                              name:
                                description: The name of the Secret.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - name
                            type: object
                          workloadIdentity:
                            default: false
                            description: "Whether brokers use the cloud identity of their service account. Default: false. Live."
                            type: boolean
                        type: object
                        x-kubernetes-validations:
                        - message: "needs either secretRef or workloadIdentity: true"
                          rule: has(self.secretRef) != self.workloadIdentity
                      encryption:
                        description: >-
                          Client-side encryption. An archive is encrypted from its start or never.
                          Restart.
                        properties:
                          secretRef:
                            description: >-
                              The Secret whose entry `keys` has one key of at least 32 characters per line.
                              The first encrypts, and all decrypt. Restart.
                            properties:
                              name:
                                description: The name of the Secret.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - name
                            type: object
                        required:
                        - secretRef
                        type: object
                      endpoint:
                        description: "The storage server, such as `https://minio.example.com:9000`. Default: the provider's own. Live."
                        maxLength: 512
                        minLength: 1
                        type: string
                      region:
                        description: The region of an S3 bucket. Live.
                        maxLength: 63
                        minLength: 1
                        type: string
                      url:
                        description: "`s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX`, `az://CONTAINER/PREFIX` or `file:///PATH`. Required, except that with `gantry up` the cluster's own archive defaults to a directory below the data directory. Live."
                        maxLength: 512
                        minLength: 1
                        type: string
                      virtualHosted:
                        description: "Whether requests to S3 name the bucket in the host instead of the path. Default: only for OSS, COS, OBS and TOS. Live."
                        type: boolean
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .url
                      message: "required: a URL with s3://, gs://, az:// or file:// and no credentials, such as s3://backups/orders"
                      rule: has(self.url) && self.url.matches('^((s3|gs|az)://[^@?]+|file:///.*)$')
                    - fieldPath: .endpoint
                      message: must be a URL with https:// or http:// and no credentials
                      rule: "!has(self.endpoint) || self.endpoint.matches('^https?://[^@?]+$')"
                  time:
                    description: "The time to restore to, such as `2026-12-24T10:15:00Z`. Without `from`, the cluster is a standby of `archive` that stops there. Default: the latest. Live."
                    maxLength: 64
                    minLength: 1
                    type: string
                type: object
                x-kubernetes-validations:
                - fieldPath: .time
                  message: must be a date and time with its zone, such as 2026-12-24T10:15:00Z
                  rule: "!has(self.time) || self.time.matches('^[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt ][0-9:.]+([Zz]|[+-][0-9:]+)$')"
              scheduling:
                description: >-
                  Pod scheduling of all roles except the relays. A field in a role's own
                  `scheduling` replaces the one here. Restart.
                properties:
                  affinity:
                    description: Affinity of the pods, in addition to `antiAffinity` and `zones`.
                    properties:
                      nodeAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            properties:
                              nodeSelectorTerms:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                        type: object
                      podAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            type: array
                        type: object
                      podAntiAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            type: array
                        type: object
                    type: object
                  antiAffinity:
                    description: "Whether the replicas of one broker group, or the pods of another role, run on different nodes. With `Preferred`, brokers and controllers share a node only if no other can take them. Default: `Preferred`."
                    enum:
                    - Required
                    - Preferred
                    - Disabled
                    - null
                    type: string
                  minZones:
                    description: "The number of zones to spread over, even while fewer have nodes: a pod then stays `Pending` instead of sharing a zone. It becomes `minDomains` of the spread constraint. Requires `zoneSpread: Required`."
                    format: int32
                    maximum: 16
                    minimum: 1
                    type: integer
                  nodeSelector:
                    additionalProperties:
                      maxLength: 1024
                      nullable: true
                      type: string
                    description: Labels that a node must have.
                    maxProperties: 64
                    type: object
                  priorityClassName:
                    description: Priority class of the pods.
                    maxLength: 253
                    minLength: 1
                    type: string
                  runtimeClassName:
                    description: Runtime class of the pods.
                    maxLength: 253
                    minLength: 1
                    type: string
                  schedulerName:
                    description: Scheduler of the pods.
                    maxLength: 253
                    minLength: 1
                    type: string
                  tolerations:
                    description: Tolerations of the pods.
                    items:
                      properties:
                        effect:
                          type: string
                        key:
                          type: string
                        operator:
                          type: string
                        tolerationSeconds:
                          type: integer
                        value:
                          type: string
                      type: object
                    maxItems: 64
                    type: array
                  topologySpreadConstraints:
                    description: Topology spread constraints of the pods, in addition to `zoneSpread`.
                    items:
                      properties:
                        labelSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                type: object
                              type: array
                            matchLabels:
                              additionalProperties:
                                nullable: true
                                type: string
                              type: object
                          type: object
                        matchLabelKeys:
                          items:
                            type: string
                          type: array
                        maxSkew:
                          type: integer
                        minDomains:
                          type: integer
                        nodeAffinityPolicy:
                          type: string
                        nodeTaintsPolicy:
                          type: string
                        topologyKey:
                          type: string
                        whenUnsatisfiable:
                          type: string
                      type: object
                    maxItems: 64
                    type: array
                  zoneSpread:
                    description: "Whether pods are spread over zones. Default: `Preferred`."
                    enum:
                    - Required
                    - Preferred
                    - Disabled
                    - null
                    type: string
                  zones:
                    description: "Pins each broker group to one zone: broker group g runs in the zone at index g modulo the length of this list. Requires `zoneSpread: Disabled`."
                    items:
                      maxLength: 63
                      minLength: 1
                      type: string
                    maxItems: 64
                    type: array
                type: object
                x-kubernetes-validations:
                - fieldPath: .zones
                  message: "needs zoneSpread Disabled: a group in one zone cannot be spread over zones"
                  rule: "!has(self.zones) || self.zones.size() == 0 || (has(self.zoneSpread) && self.zoneSpread == 'Disabled')"
              serviceAccountName:
                description: "An existing service account for all pods. Default: one that the operator creates, named `metadata.name`. Restart."
                maxLength: 253
                minLength: 1
                type: string
              stopped:
                default: false
                description: "Stops all pods. Their volumes are kept. Default: false. Staged."
                type: boolean
              tls:
                description: TLS settings.
                properties:
                  alternativeNames:
                    description: >-
                      Further DNS names and IP addresses for the certificate, such as
                      `mq.example.com` or `*.mq.example.com`. Live.
                    items:
                      maxLength: 253
                      minLength: 1
                      type: string
                    maxItems: 64
                    type: array
                  certificate:
                    description: What is requested from the issuer, with type `CertManager`. Live.
                    properties:
                      commonName:
                        description: "The common name. Default: `<cluster>-namesrv` with `internalNames: All`, otherwise none."
                        maxLength: 64
                        minLength: 1
                        type: string
                      internalNames:
                        default: All
                        description: "Which of the cluster's own names are requested: `All`; `Qualified`, which omits short names, wildcards and IP addresses; or `None`, which leaves only `alternativeNames`. Default: `All`."
                        enum:
                        - All
                        - Qualified
                        - None
                        type: string
                      keyType:
                        default: ECDSA256
                        description: "The algorithm and size of the private key. Default: `ECDSA256`."
                        enum:
                        - ECDSA256
                        - ECDSA384
                        - RSA2048
                        - RSA3072
                        - RSA4096
                        type: string
                      subject:
                        description: The other attributes of the subject.
                        properties:
                          countries:
                            description: Countries (C).
                            items:
                              maxLength: 1024
                              type: string
                            maxItems: 64
                            type: array
                          localities:
                            description: Cities (L).
                            items:
                              maxLength: 1024
                              type: string
                            maxItems: 64
                            type: array
                          organizationalUnits:
                            description: Organizational units (OU).
                            items:
                              maxLength: 1024
                              type: string
                            maxItems: 64
                            type: array
                          organizations:
                            description: Organizations (O).
                            items:
                              maxLength: 1024
                              type: string
                            maxItems: 64
                            type: array
                          provinces:
                            description: States or provinces (ST).
                            items:
                              maxLength: 1024
                              type: string
                            maxItems: 64
                            type: array
                        type: object
                    type: object
                  clientAuth:
                    default: None
                    description: "Whether clients may or must present a certificate. Default: `None`. Live."
                    enum:
                    - None
                    - Optional
                    - Required
                    type: string
                  internal:
                    description: "Whether connections between servers use TLS. Default: `Required`. Staged."
                    enum:
                    - Disabled
                    - Required
                    type: string
                  issuer:
                    default: {}
                    description: The source of certificates. Staged.
                    properties:
                      issuerRef:
                        description: The issuer, with type `CertManager`.
                        properties:
                          group:
                            default: cert-manager.io
                            description: "The API group of the issuer. Default: `cert-manager.io`."
                            maxLength: 253
                            minLength: 1
                            type: string
                          kind:
                            default: Issuer
                            description: "The kind of the issuer: `Issuer`, `ClusterIssuer` or another. Default: `Issuer`."
                            maxLength: 63
                            minLength: 1
                            type: string
                          name:
                            description: The name of the issuer.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                      secretName:
                        description: >-
                          The Secret with `tls.crt`, `tls.key` and, for `clientAuth`, `ca.crt`, with type
                          `Secret`.
                        maxLength: 253
                        minLength: 1
                        type: string
                      type:
                        default: SelfSigned
                        description: "The operator (`SelfSigned`), cert-manager (`CertManager`), or a Secret that you provide (`Secret`). Default: `SelfSigned`."
                        enum:
                        - SelfSigned
                        - CertManager
                        - Secret
                        type: string
                    type: object
                  renewBefore:
                    description: "How long before its expiry a certificate is renewed, a duration. Default: `720h`. Live."
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h|d))+$
                    type: string
                  validity:
                    default: 2160h
                    description: "How long a certificate is valid, a duration of at least `1m`. Default: `2160h`. Live."
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h|d))+$
                    type: string
                type: object
              userIds:
                default: Fixed
                description: "The user and group ids of all pods: `Fixed` sets 65532; `Platform` leaves them unset, as OpenShift requires, which assigns ids per namespace. Default: `Fixed`. Restart."
                enum:
                - Fixed
                - Platform
                type: string
              version:
                description: "The version of Gantry to run, such as `1.0.0`. Default: the operator's version when the cluster is created, which the cluster keeps until you set another. Restart."
                maxLength: 64
                type: string
            required:
            - brokers
            type: object
            x-kubernetes-validations:
            - fieldPath: .clusterName
              message: "cannot change: clients and stored data know the cluster by it"
              rule: >-
                has(self.clusterName) == has(oldSelf.clusterName) && (!has(self.clusterName) ||
                self.clusterName == oldSelf.clusterName)
            - fieldPath: .controllers
              message: only with brokers.replication.mode Controller; remove it
              rule: "!has(self.controllers) || !has(self.brokers.replication.mode) || self.brokers.replication.mode == 'Controller'"
            - fieldPath: .brokers.replication.mode
              message: "cannot change from Controller to another mode: nothing would elect masters any more"
              rule: "!has(oldSelf.brokers.replication.mode) || !has(self.brokers.replication.mode) || oldSelf.brokers.replication.mode != 'Controller' || self.brokers.replication.mode == 'Controller'"
            - fieldPath: .listeners
              message: >-
                one listener must be named internal and have type PodIP, PodService, NodeLocal
                or HostNetwork
              rule: >-
                self.listeners.exists_one(l, l.name == 'internal' && l.type in ['PodIP',
                'PodService', 'NodeLocal', 'HostNetwork'])
            - fieldPath: .listeners
              message: "ports of listeners must differ, and not by 2: each listener also opens the port two below its own"
              rule: >-
                self.listeners.all(a, self.listeners.exists_one(b, b.port == a.port || b.port
                == a.port - 2 || b.port == a.port + 2))
            - fieldPath: .listeners
              message: only one listener may have type HostNetwork
              rule: self.listeners.filter(l, l.type == 'HostNetwork').size() <= 1
            - fieldPath: .restore
              message: "needs restore.from or spec.archive: there is nothing to restore"
              rule: "!has(self.restore) || has(self.restore.from) || has(self.archive)"
          status:
            default:
              observedGeneration: -1
            description: The observed state of the cluster and the operations in progress.
            properties:
              admissionChanges:
                description: >-
                  Objects that admission webhooks or policies store differently from how the
                  operator wrote them. The operator accepts these changes.
                items:
                  description: An object that admission changed when the operator wrote it.
                  properties:
                    fields:
                      default: ""
                      description: The changed fields, separated by commas.
                      maxLength: 1024
                      type: string
                    hash:
                      default: ""
                      description: A hash of the written and the stored values of these fields.
                      maxLength: 1024
                      type: string
                    object:
                      default: ""
                      description: The kind and name of the object.
                      maxLength: 1024
                      type: string
                  type: object
                maxItems: 256
                type: array
              archive:
                description: The archive, with `spec.archive` or `spec.restore`.
                properties:
                  groups:
                    default: []
                    description: The archive of each broker group.
                    items:
                      description: The archive of a broker group.
                      properties:
                        claim:
                          description: >-
                            The current claim on the archive, which `gantry promote` and `gantry rejoin`
                            refer to.
                          maxLength: 1024
                          type: string
                        gaps:
                          description: The number of ranges of the log that were deleted while the archive was off.
                          format: int64
                          type: integer
                        index:
                          description: The broker group's index.
                          format: int32
                          type: integer
                        joinedLater:
                          description: >-
                            Whether the broker group joined at `restorableFrom`, so that the cluster can be
                            restored to earlier times.
                          type: boolean
                        lagSeconds:
                          description: >-
                            The age of the newest archived state, rounded down to 1, 2, 4 or more minutes;
                            absent while it is normal.
                          format: int64
                          type: integer
                        maxLagSeconds:
                          description: The primary's `maxLag`, which a forced promotion waits for.
                          format: int64
                          type: integer
                        message:
                          description: The explanation of `reason`.
                          maxLength: 1024
                          type: string
                        name:
                          default: ""
                          description: The broker group's `brokerName`.
                          maxLength: 1024
                          type: string
                        primaryActivity:
                          description: "With `spec.restore.time`, why a promotion must wait: `Writing` while the entries of the archive's owner arrive, and `Unknown` until it has been silent for long enough."
                          maxLength: 1024
                          type: string
                        primarySite:
                          description: The site that made the claim.
                          maxLength: 1024
                          type: string
                        reason:
                          description: >-
                            Why the broker group is not simply archiving; a reason of the condition
                            `Archived`.
                          maxLength: 1024
                          type: string
                        restorableFrom:
                          description: The earliest time that can be restored, RFC 3339.
                          maxLength: 1024
                          type: string
                        restorableTo:
                          description: >-
                            The latest time that can be restored, RFC 3339. It is exact while `lagSeconds`
                            is present, and otherwise refreshed every 5 minutes.
                          maxLength: 1024
                          type: string
                        role:
                          default: Primary
                          description: "`Primary`, `Standby` or `Restoring`."
                          maxLength: 1024
                          type: string
                        served:
                          default: false
                          description: >-
                            Whether the broker group has served clients, or was added to a cluster that
                            had. It then ignores `spec.restore`.
                          type: boolean
                        strandedBytes:
                          description: With reason `Diverged`, the size of the messages that the archive lacks.
                          format: int64
                          type: integer
                      required:
                      - index
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-map-keys:
                    - index
                    x-kubernetes-list-type: map
                  groupsFromArchive:
                    description: >-
                      Whether the archive determines the broker groups. `spec.brokers.groups` applies
                      once all serve clients.
                    type: boolean
                  groupsPending:
                    description: >-
                      Whether the broker groups have yet to be compared with those of the archive, or
                      are being made to match them.
                    type: boolean
                  missingGroups:
                    description: >-
                      The names of broker groups that the archived cluster had at the restored time,
                      and that this cluster lacks.
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 64
                    type: array
                  owner:
                    default: ""
                    description: The ID that distinguishes this cluster from others that use the same archive.
                    maxLength: 1024
                    type: string
                  restorableFrom:
                    description: The earliest time that the cluster can be restored to, RFC 3339.
                    maxLength: 1024
                    type: string
                  restorableTo:
                    description: >-
                      The latest time that all broker groups can be restored to, RFC 3339. It is
                      refreshed every 5 minutes.
                    maxLength: 1024
                    type: string
                  restoreTime:
                    description: "While only some broker groups are restored, the time that the others get too: RFC 3339, or `latest`."
                    maxLength: 1024
                    type: string
                  role:
                    default: Primary
                    description: "`Primary`, `Standby` or `Restoring`; `Standby` only if every broker group is."
                    maxLength: 1024
                    type: string
                  uncertainGroups:
                    description: "The names of broker groups that are restored although they may have been removed: the archive does not say."
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 64
                    type: array
                type: object
              brokers:
                default:
                  groupStatuses: []
                  groups: 0
                  inSyncMembers: 0
                  members: 0
                  nextGroupIndex: 0
                  readyGroups: 0
                  writableGroups: 0
                description: The broker groups.
                properties:
                  durability:
                    description: "The durability of acknowledged messages: `Strict`, `Standard` or `Fast`."
                    maxLength: 1024
                    type: string
                  groupStatuses:
                    default: []
                    description: The status of each broker group.
                    items:
                      description: A broker group.
                      properties:
                        drain:
                          description: The progress of the broker group's drain.
                          properties:
                            phase:
                              default: ""
                              description: "`MovingKeys`, `Requested`, `WriteDisabled`, `Draining`, `Removing` or `Done`."
                              maxLength: 1024
                              type: string
                            remainingMessages:
                              default: 0
                              description: Messages that consumers have not read.
                              format: int64
                              type: integer
                            startedAt:
                              description: The start of the drain, RFC 3339.
                              maxLength: 1024
                              type: string
                            topLags:
                              default: []
                              description: The consumer groups that are furthest behind, at most 10.
                              items:
                                maxLength: 1024
                                type: string
                              maxItems: 10
                              type: array
                          type: object
                        epoch:
                          description: The master's epoch, in mode `Controller`.
                          format: int64
                          type: integer
                        inSync:
                          default: []
                          description: Ordinals of the replicas that are known to be in sync.
                          items:
                            format: int32
                            type: integer
                          maxItems: 5
                          type: array
                        index:
                          description: The broker group's index.
                          format: int32
                          type: integer
                        master:
                          description: The pod of the master.
                          maxLength: 1024
                          type: string
                        members:
                          default: []
                          description: The status of each replica.
                          items:
                            description: A replica of a broker group.
                            properties:
                              address:
                                description: The address that clients connect to.
                                maxLength: 1024
                                type: string
                              brokerId:
                                description: The replica's broker id.
                                format: int64
                                type: integer
                              configHash:
                                description: The hash of the settings that the replica runs with.
                                maxLength: 1024
                                type: string
                              diskUsedPercent:
                                description: Disk usage in percent.
                                format: int32
                                type: integer
                              lagBytes:
                                description: The replication lag behind the master in bytes, as an order of magnitude.
                                format: int64
                                type: integer
                              message:
                                description: The reason why the replica is not ready, or a warning for an administrator.
                                maxLength: 1024
                                type: string
                              ordinal:
                                description: The replica's ordinal in the broker group.
                                format: int32
                                type: integer
                              pod:
                                default: ""
                                description: The replica's pod.
                                maxLength: 1024
                                type: string
                              ready:
                                default: false
                                description: Whether the replica is ready.
                                type: boolean
                              role:
                                description: "`master` or `slave`; `standby` or `restoring` while the replica reads an archive."
                                maxLength: 1024
                                type: string
                              storeId:
                                description: >-
                                  The store id that the replica must have; the replica's own until one is
                                  recorded.
                                maxLength: 1024
                                type: string
                              warnings:
                                description: The warnings that the replica reports, at most 16.
                                items:
                                  description: A warning of a replica.
                                  properties:
                                    message:
                                      default: ""
                                      description: A human-readable explanation.
                                      maxLength: 1024
                                      type: string
                                    reason:
                                      default: ""
                                      description: The reason, in one CamelCase word.
                                      maxLength: 1024
                                      type: string
                                  type: object
                                maxItems: 16
                                type: array
                            required:
                            - ordinal
                            type: object
                          maxItems: 5
                          type: array
                          x-kubernetes-list-map-keys:
                          - ordinal
                          x-kubernetes-list-type: map
                        name:
                          default: ""
                          description: The broker group's `brokerName`.
                          maxLength: 1024
                          type: string
                        state:
                          default: ""
                          description: "`Joining`, `Active`, `Draining` or `Removing`."
                          maxLength: 1024
                          type: string
                      required:
                      - index
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-map-keys:
                    - index
                    x-kubernetes-list-type: map
                  groups:
                    default: 0
                    description: The number of broker groups.
                    format: int32
                    type: integer
                  inSyncMembers:
                    default: 0
                    description: >-
                      The number of replicas known to be in sync, masters included. An unreachable
                      replica does not count.
                    format: int32
                    type: integer
                  members:
                    default: 0
                    description: The number of replicas in all broker groups.
                    format: int32
                    type: integer
                  mqttHomeGroup:
                    description: >-
                      The broker group that stores MQTT sessions and retained messages. It cannot be
                      removed while the gateway is enabled.
                    maxLength: 1024
                    type: string
                  nextGroupIndex:
                    default: 0
                    description: The index of the next new broker group; indexes are never reused.
                    format: int32
                    type: integer
                  readyGroups:
                    default: 0
                    description: Broker groups whose replicas are all ready.
                    format: int32
                    type: integer
                  selector:
                    description: >-
                      The label selector of the masters' pods, one for each broker group, which an
                      autoscaler counts as the replicas.
                    maxLength: 1024
                    type: string
                  writableGroups:
                    default: 0
                    description: Broker groups that accept messages.
                    format: int32
                    type: integer
                type: object
              certificates:
                default: []
                description: Certificates and their expiry.
                items:
                  description: A certificate.
                  properties:
                    name:
                      default: ""
                      description: The Secret that holds the certificate, and its key in that Secret.
                      maxLength: 1024
                      type: string
                    notAfter:
                      default: ""
                      description: The expiry, RFC 3339.
                      maxLength: 1024
                      type: string
                  type: object
                maxItems: 64
                type: array
              conditions:
                default: []
                description: The cluster's conditions; each message names the next action.
                items:
                  description: A standard Kubernetes condition.
                  properties:
                    lastTransitionTime:
                      description: The time of the last status change, RFC 3339.
                      maxLength: 64
                      type: string
                    message:
                      description: A human-readable explanation, with the next action.
                      maxLength: 1024
                      type: string
                    observedGeneration:
                      description: The generation of the spec that the condition describes.
                      format: int64
                      type: integer
                    reason:
                      description: The reason, in one CamelCase word.
                      maxLength: 63
                      minLength: 1
                      type: string
                    status:
                      description: "`True`, `False` or `Unknown`."
                      maxLength: 7
                      pattern: ^(True|False|Unknown)$
                      type: string
                    type:
                      description: The type of the condition.
                      maxLength: 63
                      minLength: 1
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              console:
                description: The console, if enabled.
                properties:
                  ready:
                    default: 0
                    description: The number of ready pods.
                    format: int32
                    type: integer
                  replicas:
                    default: 0
                    description: The desired number of pods.
                    format: int32
                    type: integer
                type: object
              controllers:
                description: The controllers, in mode `Controller`.
                properties:
                  identity:
                    description: The identity of the Raft group.
                    maxLength: 1024
                    type: string
                  initialized:
                    default: false
                    description: >-
                      Whether the Raft group has been bootstrapped. From then on, an empty controller
                      has lost its state.
                    type: boolean
                  leader:
                    description: The pod of the Raft leader.
                    maxLength: 1024
                    type: string
                  members:
                    default: []
                    description: The status of each controller.
                    items:
                      description: A controller.
                      properties:
                        nodeId:
                          default: ""
                          description: The controller's node id in the Raft group.
                          maxLength: 1024
                          type: string
                        pod:
                          default: ""
                          description: The controller's pod.
                          maxLength: 1024
                          type: string
                        ready:
                          default: false
                          description: Whether the controller is ready.
                          type: boolean
                        role:
                          default: ""
                          description: "`leader`, `follower`, `learner`, `empty`, or `unknown` while it does not respond."
                          maxLength: 1024
                          type: string
                      type: object
                    maxItems: 5
                    type: array
                  ready:
                    default: 0
                    description: The number of ready controllers.
                    format: int32
                    type: integer
                  replicas:
                    default: 0
                    description: The number of controllers.
                    format: int32
                    type: integer
                type: object
              effective:
                description: The accepted values of the fields whose defaults follow the cluster's version.
                properties:
                  aclEnabled:
                    description: The value of `acl.enabled`.
                    type: boolean
                  flushMode:
                    description: The value of `brokers.flush.mode`.
                    enum:
                    - Async
                    - Sync
                    type: string
                  internalTls:
                    description: The value of `tls.internal`.
                    enum:
                    - Disabled
                    - Required
                    type: string
                  listenerTls:
                    additionalProperties:
                      description: Whether clients may or must use TLS.
                      enum:
                      - Disabled
                      - Permissive
                      - Required
                      nullable: true
                      type: string
                    description: The value of `tls.mode` of each listener.
                    maxProperties: 64
                    type: object
                  replicasPerGroup:
                    description: The value of `brokers.replicasPerGroup`.
                    format: int32
                    type: integer
                  replicationMode:
                    description: The value of `brokers.replication.mode`.
                    enum:
                    - Async
                    - Sync
                    - Controller
                    type: string
                  whenFull:
                    description: The value of `brokers.storage.whenFull`.
                    enum:
                    - DeleteOldest
                    - RejectSends
                    type: string
                required:
                - aclEnabled
                - flushMode
                - internalTls
                - listenerTls
                - replicasPerGroup
                - replicationMode
                - whenFull
                type: object
              endpoints:
                default:
                  byListener: {}
                description: The addresses that clients connect to.
                properties:
                  amqp:
                    description: The gateway for AMQP; its TLS port if TLS is required.
                    maxLength: 1024
                    type: string
                  byListener:
                    additionalProperties:
                      items:
                        maxLength: 1024
                        type: string
                      maxItems: 64
                      nullable: true
                      type: array
                    default: {}
                    description: Name servers by listener.
                    maxProperties: 64
                    type: object
                  console:
                    description: The console.
                    maxLength: 1024
                    type: string
                  mqtt:
                    description: The gateway for MQTT; its TLS port if TLS is required.
                    maxLength: 1024
                    type: string
                  nameServerIPs:
                    description: The IP addresses of the name servers, joined by `;`.
                    maxLength: 1024
                    type: string
                  nameServers:
                    description: The DNS names of the name servers, joined by `;`.
                    maxLength: 1024
                    type: string
                  proxy:
                    description: The proxy.
                    maxLength: 1024
                    type: string
                  proxyRemoting:
                    description: The proxy's port for remoting clients, which use it as their name server.
                    maxLength: 1024
                    type: string
                type: object
              gateway:
                description: The gateways, if enabled.
                properties:
                  ready:
                    default: 0
                    description: The number of ready pods.
                    format: int32
                    type: integer
                  replicas:
                    default: 0
                    description: The desired number of pods.
                    format: int32
                    type: integer
                type: object
              lastFailover:
                description: The last change of a master, in mode `Controller`.
                properties:
                  at:
                    default: ""
                    description: The time at which the previous master was lost, RFC 3339.
                    maxLength: 1024
                    type: string
                  cause:
                    default: ""
                    description: "The cause of the change: `MasterEnded`, `MasterSilent`, `MasterUnfit`, `MasterIsolated`, `Switchover`, `Unclean` or `Rebuilt`."
                    maxLength: 1024
                    type: string
                  elected:
                    default: ""
                    description: The duration from `at` until a new master was elected.
                    maxLength: 1024
                    type: string
                  epoch:
                    default: 0
                    description: The new master's epoch.
                    format: int64
                    type: integer
                  from:
                    default: ""
                    description: The pod of the previous master.
                    maxLength: 1024
                    type: string
                  group:
                    default: 0
                    description: The broker group's index.
                    format: int32
                    type: integer
                  possibleLoss:
                    default: false
                    description: Whether the new master may lack acknowledged messages.
                    type: boolean
                  to:
                    default: ""
                    description: The pod of the new master.
                    maxLength: 1024
                    type: string
                  writable:
                    default: ""
                    description: >-
                      The duration from `at` until the broker group accepted messages again; empty
                      until it does.
                    maxLength: 1024
                    type: string
                type: object
              lossyFailover:
                description: >-
                  The latest failover of the last hour that may have lost acknowledged messages.
                  A later, clean one does not replace it.
                properties:
                  at:
                    default: ""
                    description: The time at which the previous master was lost, RFC 3339.
                    maxLength: 1024
                    type: string
                  cause:
                    default: ""
                    description: "The cause of the change: `MasterEnded`, `MasterSilent`, `MasterUnfit`, `MasterIsolated`, `Switchover`, `Unclean` or `Rebuilt`."
                    maxLength: 1024
                    type: string
                  elected:
                    default: ""
                    description: The duration from `at` until a new master was elected.
                    maxLength: 1024
                    type: string
                  epoch:
                    default: 0
                    description: The new master's epoch.
                    format: int64
                    type: integer
                  from:
                    default: ""
                    description: The pod of the previous master.
                    maxLength: 1024
                    type: string
                  group:
                    default: 0
                    description: The broker group's index.
                    format: int32
                    type: integer
                  possibleLoss:
                    default: false
                    description: Whether the new master may lack acknowledged messages.
                    type: boolean
                  to:
                    default: ""
                    description: The pod of the new master.
                    maxLength: 1024
                    type: string
                  writable:
                    default: ""
                    description: >-
                      The duration from `at` until the broker group accepted messages again; empty
                      until it does.
                    maxLength: 1024
                    type: string
                type: object
              nameServers:
                default:
                  ready: 0
                  replicas: 0
                description: The name servers.
                properties:
                  ready:
                    default: 0
                    description: The number of ready name servers.
                    format: int32
                    type: integer
                  replicas:
                    default: 0
                    description: The number of name servers.
                    format: int32
                    type: integer
                type: object
              observedGeneration:
                default: -1
                description: >-
                  The generation of the spec that this status describes; -1 until the first one
                  has been applied.
                format: int64
                type: integer
              operator:
                default:
                  version: ""
                description: The operator that wrote this status.
                properties:
                  imagePrefix:
                    description: The operator's default for `spec.image.prefix`.
                    maxLength: 1024
                    type: string
                  pullSecrets:
                    description: The operator's default for `spec.image.pullSecrets`.
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 64
                    type: array
                  version:
                    default: ""
                    description: The operator's version.
                    maxLength: 1024
                    type: string
                type: object
              proxy:
                description: The proxies, if enabled.
                properties:
                  ready:
                    default: 0
                    description: The number of ready pods.
                    format: int32
                    type: integer
                  replicas:
                    default: 0
                    description: The desired number of pods.
                    format: int32
                    type: integer
                type: object
              relay:
                description: The relays, with a listener of type `NodeLocal`.
                properties:
                  nodesWithoutRelay:
                    description: >-
                      Up to 16 running nodes without a ready relay. Clients on them cannot reach the
                      brokers.
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 16
                    type: array
                  ready:
                    default: 0
                    description: The number of ready relays.
                    format: int32
                    type: integer
                  replicas:
                    default: 0
                    description: The number of nodes that should run a relay.
                    format: int32
                    type: integer
                type: object
              rollout:
                description: The rolling restart in progress.
                properties:
                  current:
                    description: The pod that is restarting.
                    maxLength: 1024
                    type: string
                  done:
                    default: 0
                    description: The number of pods that have restarted.
                    format: int32
                    type: integer
                  id:
                    default: ""
                    description: The identifier of the rollout.
                    maxLength: 1024
                    type: string
                  reason:
                    default: ""
                    description: The reason for the rollout.
                    maxLength: 1024
                    type: string
                  total:
                    default: 0
                    description: The total number of pods.
                    format: int32
                    type: integer
                  waitingFor:
                    description: The condition that the rollout is waiting for.
                    maxLength: 1024
                    type: string
                  waitingReason:
                    description: "The reason of `waitingFor`: `RollingOut`, `NotItsTurn`, `WindowClosed` or `AwaitingApproval`."
                    maxLength: 1024
                    type: string
                type: object
              storage:
                default:
                  lost: []
                  resizing: []
                description: Volumes that are being resized or are lost.
                properties:
                  lost:
                    default: []
                    description: Volumes that are lost.
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 64
                    type: array
                  mayBeLost:
                    description: >-
                      Up to 64 volumes of unschedulable pods whose node the operator cannot check.
                      Absent if no pod is unschedulable.
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 64
                    type: array
                  resizing:
                    default: []
                    description: Volumes that are being expanded.
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 64
                    type: array
                type: object
              summary:
                default:
                  disk: ""
                  groups: ""
                  replicas: ""
                description: The columns of `kubectl get`.
                properties:
                  disk:
                    default: ""
                    description: >-
                      The usage of the fullest broker's disk, such as `42%`; empty if no broker
                      reports it.
                    maxLength: 1024
                    type: string
                  groups:
                    default: ""
                    description: >-
                      The broker groups that accept messages, and `spec.brokers.groups`, such as
                      `2/2`.
                    maxLength: 1024
                    type: string
                  replicas:
                    default: ""
                    description: The replicas that are in sync, and all replicas, such as `6/6`.
                    maxLength: 1024
                    type: string
                type: object
              targetVersion:
                description: The version that pods are being updated to.
                maxLength: 1024
                type: string
              topics:
                description: >-
                  The topics that a change of broker groups affects. Each list has at most 64
                  entries.
                properties:
                  moves:
                    default: []
                    description: The topics whose keys are being moved.
                    items:
                      description: The progress of a move of keys.
                      properties:
                        message:
                          default: ""
                          description: What the move does or waits for.
                          maxLength: 1024
                          type: string
                        phase:
                          default: ""
                          description: "`Preparing`, `WaitingForConsumers`, `Moving`, `Settling` or `Delayed`."
                          maxLength: 1024
                          type: string
                        topic:
                          default: ""
                          description: The name of the topic.
                          maxLength: 1024
                          type: string
                      type: object
                    maxItems: 64
                    type: array
                  omitted:
                    default: 0
                    description: The number of entries that did not fit in `ordered` and `placed`.
                    format: int32
                    type: integer
                  ordered:
                    default: []
                    description: The topics with a fixed queue list.
                    items:
                      description: A topic and its broker groups.
                      properties:
                        groups:
                          default: []
                          description: The indexes of the broker groups that its queue list or placement names.
                          items:
                            format: int32
                            type: integer
                          maxItems: 64
                          type: array
                        spread:
                          description: Whether the keys of an ordered topic are spread over every new broker group.
                          type: boolean
                        topic:
                          default: ""
                          description: The name of the topic.
                          maxLength: 1024
                          type: string
                      type: object
                    maxItems: 64
                    type: array
                  placed:
                    default: []
                    description: The topics whose placement names broker groups.
                    items:
                      description: A topic and its broker groups.
                      properties:
                        groups:
                          default: []
                          description: The indexes of the broker groups that its queue list or placement names.
                          items:
                            format: int32
                            type: integer
                          maxItems: 64
                          type: array
                        spread:
                          description: Whether the keys of an ordered topic are spread over every new broker group.
                          type: boolean
                        topic:
                          default: ""
                          description: The name of the topic.
                          maxLength: 1024
                          type: string
                      type: object
                    maxItems: 64
                    type: array
                type: object
              version:
                description: The version that all pods run.
                maxLength: 1024
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: >-
            metadata.name must start with a lower-case letter, continue with lower-case
            letters, digits and dashes, not end with a dash, and have at most 36 characters
          rule: self.metadata.name.matches('^[a-z]([-a-z0-9]{0,34}[a-z0-9])?$')
    served: true
    storage: true
    subresources:
      scale:
        labelSelectorPath: .status.brokers.selector
        specReplicasPath: .spec.brokers.groups
        statusReplicasPath: .status.brokers.groups
      status: {}
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: READY
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: STATUS
      type: string
    - jsonPath: .status.summary.groups
      name: GROUPS
      type: string
    - jsonPath: .status.summary.replicas
      name: REPLICAS
      type: string
    - jsonPath: .status.summary.disk
      name: DISK
      type: string
    - jsonPath: .status.version
      name: VERSION
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: AGE
      type: date
    - jsonPath: .status.effective.replicationMode
      name: MODE
      priority: 1
      type: string
    - jsonPath: .status.controllers.leader
      name: LEADER
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: MESSAGE
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        properties:
          spec:
            properties:
              acl:
                default: {}
                properties:
                  defaultPolicy:
                    default: Deny
                    enum:
                    - Deny
                    - Allow
                    type: string
                  enabled:
                    type: boolean
                  enforcement:
                    default: Enforce
                    enum:
                    - Report
                    - Enforce
                    type: string
                  quotas:
                    properties:
                      connections:
                        format: int32
                        maximum: 1000000000
                        minimum: 0
                        type: integer
                      enforcement:
                        default: Enforce
                        enum:
                        - Report
                        - Enforce
                        type: string
                      receiveBytesPerSecond:
                        maxLength: 32
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]iB?|[kMGTPE]|[eE]\+?[0-9]+)?$
                        x-kubernetes-int-or-string: true
                      requestsPerSecond:
                        format: int32
                        maximum: 1000000000
                        minimum: 0
                        type: integer
                      sendBytesPerSecond:
                        maxLength: 32
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]iB?|[kMGTPE]|[eE]\+?[0-9]+)?$
                        x-kubernetes-int-or-string: true
                    type: object
                  superUserSecretRef:
                    properties:
                      name:
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                type: object
              allowedNamespaces:
                type: object
                x-kubernetes-preserve-unknown-fields: true
              archive:
                properties:
                  caSecretRef:
                    properties:
                      name:
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  credentials:
                    properties:
                      secretRef:
                        properties:
                          name:
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                      workloadIdentity:
                        default: false
                        type: boolean
                    type: object
                    x-kubernetes-validations:
                    - message: "needs either secretRef or workloadIdentity: true"
                      rule: has(self.secretRef) != self.workloadIdentity
                  encryption:
                    properties:
                      secretRef:
                        properties:
                          name:
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                    required:
                    - secretRef
                    type: object
                  endpoint:
                    maxLength: 512
                    minLength: 1
                    type: string
                  interval:
                    default: 5s
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h|d))+$
                    type: string
                  maxLag:
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h|d))+$
                    type: string
                  primary:
                    maxLength: 63
                    minLength: 1
                    type: string
                  region:
                    maxLength: 63
                    minLength: 1
                    type: string
                  retention:
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h|d))+$
                    type: string
                  site:
                    maxLength: 63
                    minLength: 1
                    type: string
                  url:
                    maxLength: 512
                    minLength: 1
                    type: string
                  virtualHosted:
                    type: boolean
                  window:
                    default: 7d
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h|d))+$
                    type: string
                type: object
                x-kubernetes-validations:
                - fieldPath: .url
                  message: "required: a URL with s3://, gs://, az:// or file:// and no credentials, such as s3://backups/orders"
                  rule: has(self.url) && self.url.matches('^((s3|gs|az)://[^@?]+|file:///.*)$')
                - fieldPath: .endpoint
                  message: must be a URL with https:// or http:// and no credentials
                  rule: "!has(self.endpoint) || self.endpoint.matches('^https?://[^@?]+$')"
                - fieldPath: .interval
                  message: must be between 1s and 5m
                  rule: >-
                    self.interval.contains('d') || (duration(self.interval) >= duration('1s') &&
                    duration(self.interval) <= duration('5m'))
                - fieldPath: .maxLag
                  message: must be at least three times interval, or 0s for no limit
                  rule: "!has(self.maxLag) || self.maxLag.contains('d') || self.interval.contains('d') || duration(self.maxLag) == duration('0s') || duration(self.maxLag) >= duration(self.interval) + duration(self.interval) + duration(self.interval)"
                - fieldPath: .primary
                  message: "site and primary must be set together: site names this site, and primary the one that accepts messages"
                  rule: has(self.site) == has(self.primary)
              brokers:
                properties:
                  autoCreateConsumerGroups:
                    default: true
                    type: boolean
                  autoCreateTopics:
                    default: false
                    type: boolean
                  config:
                    default: {}
                    maxProperties: 128
                    properties:
                      adminPort:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      adminTokenFile:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      allAckInSyncStateSet:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      archiveDisplace:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      archiveGroups:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      archiveHandover:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      archiveNextGroup:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      archiveOwner:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      archiveRejoin:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      bindAddress:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      brokerClusterName:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      brokerIP1:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      brokerIP2:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      brokerId:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      brokerName:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      brokerPermission:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      brokerRole:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      configRevision:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      controllerAddr:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      enableControllerMode:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      expectedSlaves:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      expectedStoreId:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      flushDiskType:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      haAddress:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      haListenPort:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      haMasterAddress:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      healthPort:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      inSyncReplicas:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      listenPort:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      listeners:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      mappedFileSizeCommitLog:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      memberAddress:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      minInSyncReplicas:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      namesrvAddr:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      otherBrokerGroups:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      pastRedirects:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      podIP:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      podName:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      relayedSince:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      secureListenPort:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      storePathCommitLog:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                      storePathRootDir:
                        maxLength: 1024
                        x-kubernetes-int-or-string: true
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  flush:
                    default: {}
                    properties:
                      interval:
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      mode:
                        enum:
                        - Async
                        - Sync
                        type: string
                    type: object
                  groupIndexes:
                    items:
                      format: int32
                      maximum: 999
                      minimum: 0
                      type: integer
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  groupNameTemplate:
                    default: "{cluster}-broker-{group}"
                    maxLength: 127
                    type: string
                  groups:
                    default: 2
                    format: int32
                    maximum: 64
                    minimum: 1
                    type: integer
                  podTemplate:
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  remove:
                    items:
                      format: int32
                      maximum: 999
                      minimum: 0
                      type: integer
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  replicasPerGroup:
                    format: int32
                    maximum: 5
                    minimum: 1
                    type: integer
                  replication:
                    default: {}
                    properties:
                      catchUpBytesPerSecond:
                        maxLength: 32
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]iB?|[kMGTPE]|[eE]\+?[0-9]+)?$
                        x-kubernetes-int-or-string: true
                      maxSlaveLag:
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      minInSyncReplicas:
                        format: int32
                        maximum: 5
                        minimum: 1
                        type: integer
                      mode:
                        enum:
                        - Async
                        - Sync
                        - Controller
                        type: string
                      requiredAcks:
                        format: int32
                        maximum: 5
                        minimum: 2
                        type: integer
                    type: object
                  resources:
                    default: {}
                    properties:
                      limits:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        maxProperties: 64
                        type: object
                    type: object
                  rollout:
                    default: {}
                    properties:
                      approval:
                        default: Automatic
                        enum:
                        - Automatic
                        - Supervised
                        type: string
                      maxGroupsInParallel:
                        format: int32
                        maximum: 8
                        minimum: 1
                        type: integer
                      pauseBetween:
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      primaryUpdate:
                        default: Switchover
                        enum:
                        - Switchover
                        - Restart
                        type: string
                      window:
                        default: []
                        items:
                          properties:
                            duration:
                              maxLength: 32
                              pattern: ^([0-9]+(ms|s|m|h|d))+$
                              type: string
                            schedule:
                              maxLength: 64
                              minLength: 9
                              type: string
                          required:
                          - duration
                          - schedule
                          type: object
                        maxItems: 8
                        type: array
                    type: object
                  scaleIn:
                    default: {}
                    properties:
                      drainTimeout:
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      idleGroups:
                        default: Block
                        enum:
                        - Block
                        - Drop
                        type: string
                      ignoreIdleGroupsAfter:
                        default: 0s
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      minDrainTime:
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      policy:
                        default: Drain
                        enum:
                        - Drain
                        - Refuse
                        - Force
                        type: string
                      retainedMessages:
                        default: Block
                        enum:
                        - Block
                        - Drop
                        type: string
                    type: object
                  scaleOut:
                    default: {}
                    properties:
                      readOnlyTime:
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                    type: object
                  scheduling:
                    default: {}
                    properties:
                      affinity:
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    type: array
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                        type: object
                      antiAffinity:
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      minZones:
                        format: int32
                        maximum: 16
                        minimum: 1
                        type: integer
                      nodeSelector:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        maxProperties: 64
                        type: object
                      priorityClassName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      runtimeClassName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      schedulerName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      tolerations:
                        items:
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              type: integer
                            value:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    nullable: true
                                    type: string
                                  type: object
                              type: object
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                            maxSkew:
                              type: integer
                            minDomains:
                              type: integer
                            nodeAffinityPolicy:
                              type: string
                            nodeTaintsPolicy:
                              type: string
                            topologyKey:
                              type: string
                            whenUnsatisfiable:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      zoneSpread:
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      zones:
                        items:
                          maxLength: 63
                          minLength: 1
                          type: string
                        maxItems: 64
                        type: array
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .zones
                      message: "needs zoneSpread Disabled: a group in one zone cannot be spread over zones"
                      rule: "!has(self.zones) || self.zones.size() == 0 || (has(self.zoneSpread) && self.zoneSpread == 'Disabled')"
                  slaveRead:
                    default: true
                    type: boolean
                  storage:
                    properties:
                      accessMode:
                        default: ReadWriteOnce
                        enum:
                        - ReadWriteOnce
                        - ReadWriteOncePod
                        type: string
                      diskFullPercent:
                        default: 85
                        format: int32
                        maximum: 94
                        minimum: 50
                        type: integer
                      fileReservedTime:
                        default: 72h
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      onLostVolume:
                        default: Block
                        enum:
                        - Block
                        - Replace
                        type: string
                      size:
                        maxLength: 32
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]iB?|[kMGTPE]|[eE]\+?[0-9]+)?$
                        x-kubernetes-int-or-string: true
                      storageClassName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      type:
                        default: PersistentVolumeClaim
                        enum:
                        - PersistentVolumeClaim
                        - EmptyDir
                        type: string
                      volumeAttributesClassName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      whenFull:
                        enum:
                        - DeleteOldest
                        - RejectSends
                        - null
                        type: string
                      whenScaled:
                        default: Retain
                        enum:
                        - Retain
                        - Delete
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .size
                      message: required with storage.type PersistentVolumeClaim, for example 10Gi
                      rule: self.type != 'PersistentVolumeClaim' || has(self.size)
                    - fieldPath: .type
                      message: "cannot change: stored messages would be left on the old volume"
                      rule: >-
                        has(self.type) == has(oldSelf.type) && (!has(self.type) || self.type ==
                        oldSelf.type)
                    - fieldPath: .accessMode
                      message: "cannot change: volumes keep their access mode"
                      rule: >-
                        has(self.accessMode) == has(oldSelf.accessMode) && (!has(self.accessMode) ||
                        self.accessMode == oldSelf.accessMode)
                  terminationGracePeriod:
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h|d))+$
                    type: string
                  topicInheritance:
                    default: CopyUnmanaged
                    enum:
                    - None
                    - CopyUnmanaged
                    type: string
                required:
                - storage
                type: object
                x-kubernetes-validations:
                - fieldPath: .groups
                  message: must be the number of entries in groupIndexes; to scale, change both
                  rule: "!has(self.groupIndexes) || self.groupIndexes.size() == 0 || self.groupIndexes.size() == self.groups"
                - fieldPath: .remove
                  message: not with groupIndexes, which names the broker groups that stay; remove it
                  rule: "!has(self.groupIndexes) || self.groupIndexes.size() == 0 || !has(self.remove) || self.remove.size() == 0"
                - fieldPath: .replication.mode
                  message: "Sync needs a slave that stores messages too: set replicasPerGroup to 2 or more, or the mode to Async"
                  rule: "!has(self.replication.mode) || self.replication.mode != 'Sync' || !has(self.replicasPerGroup) || self.replicasPerGroup >= 2"
                - fieldPath: .replication.requiredAcks
                  message: only with replication.mode Sync, and at most replicasPerGroup
                  rule: "!has(self.replication.requiredAcks) || (has(self.replication.mode) && self.replication.mode == 'Sync' && (!has(self.replicasPerGroup) || self.replication.requiredAcks <= self.replicasPerGroup))"
                - fieldPath: .replication.minInSyncReplicas
                  message: only with replication.mode Controller, and at most replicasPerGroup
                  rule: "!has(self.replication.minInSyncReplicas) || ((!has(self.replication.mode) || self.replication.mode == 'Controller') && (!has(self.replicasPerGroup) || self.replication.minInSyncReplicas <= self.replicasPerGroup))"
                - fieldPath: .groupNameTemplate
                  message: "cannot change: clients and stored data know groups by it"
                  rule: >-
                    has(self.groupNameTemplate) == has(oldSelf.groupNameTemplate) &&
                    (!has(self.groupNameTemplate) || self.groupNameTemplate == oldSelf.groupNameTemplate)
                - fieldPath: .groupNameTemplate
                  message: must contain {group}, so that each group has its own name
                  rule: >-
                    self.groupNameTemplate.contains('{group}') ||
                    self.groupNameTemplate.contains('{letter}')
                - fieldPath: .flush.mode
                  message: "Sync needs storage.type PersistentVolumeClaim: data that is lost with the pod need not be flushed"
                  rule: >-
                    self.storage.type != 'EmptyDir' || !has(self.flush.mode) || self.flush.mode ==
                    'Async'
                - fieldPath: .config
                  message: >-
                    keys that define a member's identity cannot be set; remove them. Instead of
                    flushDiskType set brokers.flush.mode, of brokerRole brokers.replication.mode, of
                    brokerClusterName clusterName, of brokerName brokers.groupNameTemplate, of
                    listenPort and brokerIP1 listeners
                  rule: "!has(self.config.adminPort) && !has(self.config.adminTokenFile) && !has(self.config.allAckInSyncStateSet) && !has(self.config.archiveDisplace) && !has(self.config.archiveGroups) && !has(self.config.archiveHandover) && !has(self.config.archiveNextGroup) && !has(self.config.archiveOwner) && !has(self.config.archiveRejoin) && !has(self.config.bindAddress) && !has(self.config.brokerClusterName) && !has(self.config.brokerIP1) && !has(self.config.brokerIP2) && !has(self.config.brokerId) && !has(self.config.brokerName) && !has(self.config.brokerPermission) && !has(self.config.brokerRole) && !has(self.config.configRevision) && !has(self.config.controllerAddr) && !has(self.config.enableControllerMode) && !has(self.config.expectedSlaves) && !has(self.config.expectedStoreId) && !has(self.config.flushDiskType) && !has(self.config.haAddress) && !has(self.config.haListenPort) && !has(self.config.haMasterAddress) && !has(self.config.healthPort) && !has(self.config.inSyncReplicas) && !has(self.config.listenPort) && !has(self.config.listeners) && !has(self.config.memberAddress) && !has(self.config.minInSyncReplicas) && !has(self.config.namesrvAddr) && !has(self.config.otherBrokerGroups) && !has(self.config.pastRedirects) && !has(self.config.podIP) && !has(self.config.podName) && !has(self.config.relayedSince) && !has(self.config.secureListenPort) && !has(self.config.storePathCommitLog) && !has(self.config.storePathRootDir)"
                - fieldPath: .config.mappedFileSizeCommitLog
                  message: "cannot change: the files of stored messages have that size"
                  rule: >-
                    has(self.config.mappedFileSizeCommitLog) ==
                    has(oldSelf.config.mappedFileSizeCommitLog) && (!has(self.config.mappedFileSizeCommitLog) ||
                    self.config.mappedFileSizeCommitLog == oldSelf.config.mappedFileSizeCommitLog)
              clusterName:
                maxLength: 64
                minLength: 1
                type: string
              commonMetadata:
                properties:
                  annotations:
                    additionalProperties:
                      maxLength: 1024
                      nullable: true
                      type: string
                    maxProperties: 64
                    type: object
                  labels:
                    additionalProperties:
                      maxLength: 1024
                      nullable: true
                      type: string
                    maxProperties: 64
                    type: object
                type: object
              console:
                properties:
                  enabled:
                    type: boolean
                  hosts:
                    items:
                      maxLength: 253
                      minLength: 1
                      type: string
                    maxItems: 16
                    type: array
                  networkPolicyPeers:
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  passwordSecretRef:
                    properties:
                      name:
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  podTemplate:
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  readOnly:
                    type: boolean
                  resources:
                    properties:
                      limits:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        maxProperties: 64
                        type: object
                    type: object
                  scheduling:
                    properties:
                      affinity:
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    type: array
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                        type: object
                      antiAffinity:
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      minZones:
                        format: int32
                        maximum: 16
                        minimum: 1
                        type: integer
                      nodeSelector:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        maxProperties: 64
                        type: object
                      priorityClassName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      runtimeClassName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      schedulerName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      tolerations:
                        items:
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              type: integer
                            value:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    nullable: true
                                    type: string
                                  type: object
                              type: object
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                            maxSkew:
                              type: integer
                            minDomains:
                              type: integer
                            nodeAffinityPolicy:
                              type: string
                            nodeTaintsPolicy:
                              type: string
                            topologyKey:
                              type: string
                            whenUnsatisfiable:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      zoneSpread:
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      zones:
                        items:
                          maxLength: 63
                          minLength: 1
                          type: string
                        maxItems: 64
                        type: array
                    type: object
                  serviceAccountName:
                    maxLength: 253
                    minLength: 1
                    type: string
                  trustedHeader:
                    properties:
                      from:
                        items:
                          maxLength: 64
                          minLength: 1
                          type: string
                        maxItems: 16
                        minItems: 1
                        type: array
                      name:
                        maxLength: 64
                        minLength: 1
                        type: string
                    required:
                    - from
                    - name
                    type: object
                type: object
              controllers:
                properties:
                  failover:
                    default:
                      onControllerLoss: KeepServing
                      unclean: Never
                    properties:
                      electionTimeout:
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      heartbeatInterval:
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      leaseDuration:
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      onControllerLoss:
                        default: KeepServing
                        enum:
                        - KeepServing
                        - StopWrites
                        type: string
                      unclean:
                        default: Never
                        enum:
                        - Never
                        - Manual
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .electionTimeout
                      message: "must be more than 500ms longer than leaseDuration: two masters could acknowledge"
                      rule: "(has(self.electionTimeout) ? self.electionTimeout : \"3s\").contains('d') || (has(self.leaseDuration) ? self.leaseDuration : \"2s\").contains('d') || duration(has(self.electionTimeout) ? self.electionTimeout : \"3s\") > duration(has(self.leaseDuration) ? self.leaseDuration : \"2s\") + duration('500ms')"
                    - fieldPath: .leaseDuration
                      message: "must be longer than heartbeatInterval: every lease would expire"
                      rule: "(has(self.leaseDuration) ? self.leaseDuration : \"2s\").contains('d') || (has(self.heartbeatInterval) ? self.heartbeatInterval : \"500ms\").contains('d') || duration(has(self.leaseDuration) ? self.leaseDuration : \"2s\") > duration(has(self.heartbeatInterval) ? self.heartbeatInterval : \"500ms\") + duration('0s')"
                  podTemplate:
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  replicas:
                    default: 3
                    format: int32
                    maximum: 5
                    minimum: 1
                    type: integer
                  resources:
                    default: {}
                    properties:
                      limits:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        maxProperties: 64
                        type: object
                    type: object
                  scheduling:
                    default: {}
                    properties:
                      affinity:
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    type: array
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                        type: object
                      antiAffinity:
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      minZones:
                        format: int32
                        maximum: 16
                        minimum: 1
                        type: integer
                      nodeSelector:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        maxProperties: 64
                        type: object
                      priorityClassName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      runtimeClassName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      schedulerName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      tolerations:
                        items:
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              type: integer
                            value:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    nullable: true
                                    type: string
                                  type: object
                              type: object
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                            maxSkew:
                              type: integer
                            minDomains:
                              type: integer
                            nodeAffinityPolicy:
                              type: string
                            nodeTaintsPolicy:
                              type: string
                            topologyKey:
                              type: string
                            whenUnsatisfiable:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      zoneSpread:
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      zones:
                        items:
                          maxLength: 63
                          minLength: 1
                          type: string
                        maxItems: 64
                        type: array
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .zones
                      message: "needs zoneSpread Disabled: a group in one zone cannot be spread over zones"
                      rule: "!has(self.zones) || self.zones.size() == 0 || (has(self.zoneSpread) && self.zoneSpread == 'Disabled')"
                  storage:
                    default:
                      size: 2Gi
                    properties:
                      size:
                        default: 2Gi
                        maxLength: 32
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]iB?|[kMGTPE]|[eE]\+?[0-9]+)?$
                        x-kubernetes-int-or-string: true
                      storageClassName:
                        maxLength: 253
                        minLength: 1
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .size
                      message: "cannot shrink: volumes only grow"
                      rule: "!has(self.size) || !has(oldSelf.size) || (type(self.size) == int ? quantity('0').add(self.size) : quantity(self.size.replace('B', ''))).compareTo((type(oldSelf.size) == int ? quantity('0').add(oldSelf.size) : quantity(oldSelf.size.replace('B', '')))) >= 0"
                    - fieldPath: .storageClassName
                      message: "cannot change: volumes keep their class"
                      rule: >-
                        has(self.storageClassName) == has(oldSelf.storageClassName) &&
                        (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName)
                type: object
                x-kubernetes-validations:
                - fieldPath: .replicas
                  message: must be 1, 3 or 5
                  rule: self.replicas in [1, 3, 5]
              deletion:
                default: {}
                properties:
                  policy:
                    default: Retain
                    enum:
                    - Retain
                    - Delete
                    type: string
                  protection:
                    default: false
                    type: boolean
                type: object
              dns:
                default: {}
                properties:
                  clusterDomain:
                    default: cluster.local
                    maxLength: 253
                    minLength: 1
                    type: string
                type: object
              gateway:
                properties:
                  autoscaling:
                    properties:
                      max:
                        format: int32
                        maximum: 64
                        minimum: 1
                        type: integer
                      min:
                        format: int32
                        maximum: 64
                        minimum: 1
                        type: integer
                      targetCPUPercent:
                        format: int32
                        maximum: 100
                        minimum: 1
                        type: integer
                    required:
                    - max
                    - min
                    type: object
                  config:
                    maxProperties: 128
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  enabled:
                    type: boolean
                  networkPolicyPeers:
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  podTemplate:
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  replicas:
                    format: int32
                    maximum: 64
                    minimum: 1
                    type: integer
                  resources:
                    properties:
                      limits:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        maxProperties: 64
                        type: object
                    type: object
                  scheduling:
                    properties:
                      affinity:
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    type: array
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                        type: object
                      antiAffinity:
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      minZones:
                        format: int32
                        maximum: 16
                        minimum: 1
                        type: integer
                      nodeSelector:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        maxProperties: 64
                        type: object
                      priorityClassName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      runtimeClassName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      schedulerName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      tolerations:
                        items:
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              type: integer
                            value:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    nullable: true
                                    type: string
                                  type: object
                              type: object
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                            maxSkew:
                              type: integer
                            minDomains:
                              type: integer
                            nodeAffinityPolicy:
                              type: string
                            nodeTaintsPolicy:
                              type: string
                            topologyKey:
                              type: string
                            whenUnsatisfiable:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      zoneSpread:
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      zones:
                        items:
                          maxLength: 63
                          minLength: 1
                          type: string
                        maxItems: 64
                        type: array
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .zones
                      message: "needs zoneSpread Disabled: a group in one zone cannot be spread over zones"
                      rule: "!has(self.zones) || self.zones.size() == 0 || (has(self.zoneSpread) && self.zoneSpread == 'Disabled')"
                  service:
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        maxProperties: 64
                        type: object
                      tls:
                        properties:
                          mode:
                            enum:
                            - Disabled
                            - Permissive
                            - Required
                            type: string
                        required:
                        - mode
                        type: object
                      type:
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                type: object
              image:
                default: {}
                properties:
                  overrides:
                    default: {}
                    properties:
                      broker:
                        maxLength: 512
                        minLength: 1
                        type: string
                      console:
                        maxLength: 512
                        minLength: 1
                        type: string
                      controller:
                        maxLength: 512
                        minLength: 1
                        type: string
                      gateway:
                        maxLength: 512
                        minLength: 1
                        type: string
                      namesrv:
                        maxLength: 512
                        minLength: 1
                        type: string
                      proxy:
                        maxLength: 512
                        minLength: 1
                        type: string
                    type: object
                  prefix:
                    maxLength: 253
                    type: string
                  pullPolicy:
                    default: IfNotPresent
                    enum:
                    - Always
                    - IfNotPresent
                    - Never
                    type: string
                  pullSecrets:
                    items:
                      properties:
                        name:
                          maxLength: 253
                          minLength: 1
                          type: string
                      required:
                      - name
                      type: object
                    maxItems: 64
                    type: array
                type: object
              listeners:
                default:
                - loadBalancer: {}
                  name: internal
                  nodePort:
                    addressType: ExternalIP
                  port: 10911
                  tls: {}
                  type: PodService
                items:
                  properties:
                    advertised:
                      properties:
                        hostTemplate:
                          maxLength: 253
                          minLength: 1
                          type: string
                        portTemplate:
                          maxLength: 64
                          minLength: 1
                          type: string
                      type: object
                    loadBalancer:
                      default: {}
                      properties:
                        annotations:
                          additionalProperties:
                            maxLength: 1024
                            nullable: true
                            type: string
                          maxProperties: 64
                          type: object
                        class:
                          maxLength: 253
                          minLength: 1
                          type: string
                        sourceRanges:
                          items:
                            maxLength: 64
                            minLength: 1
                            type: string
                          maxItems: 64
                          type: array
                      type: object
                    name:
                      maxLength: 12
                      pattern: ^[a-z][a-z0-9]{0,11}$
                      type: string
                    nameServerPort:
                      format: int32
                      maximum: 65535
                      minimum: 1024
                      type: integer
                    networkPolicyPeers:
                      items:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      maxItems: 64
                      type: array
                    nodePort:
                      default: {}
                      properties:
                        addressType:
                          default: ExternalIP
                          enum:
                          - ExternalIP
                          - InternalIP
                          type: string
                        base:
                          format: int32
                          maximum: 65535
                          minimum: 1024
                          type: integer
                      type: object
                    port:
                      default: 10911
                      format: int32
                      maximum: 65535
                      minimum: 1024
                      type: integer
                    tls:
                      default: {}
                      properties:
                        mode:
                          enum:
                          - Disabled
                          - Permissive
                          - Required
                          type: string
                      type: object
                    type:
                      enum:
                      - PodIP
                      - PodService
                      - NodePort
                      - LoadBalancer
                      - HostNetwork
                      - Template
                      - NodeLocal
                      type: string
                  required:
                  - name
                  - type
                  type: object
                  x-kubernetes-validations:
                  - fieldPath: .port
                    message: is taken by replication, health or administration; choose another
                    rule: "!(self.port in [5557, 5558, 5559, 5560, 10912, 10914])"
                  - fieldPath: .advertised
                    message: a listener of type Template needs advertised.hostTemplate
                    rule: >-
                      self.type != 'Template' || (has(self.advertised) &&
                      has(self.advertised.hostTemplate))
                  - fieldPath: .loadBalancer.class
                    message: "cannot change: a load balancer keeps its class; give the listener another name"
                    rule: >-
                      has(self.loadBalancer.class) == has(oldSelf.loadBalancer.class) &&
                      (!has(self.loadBalancer.class) || self.loadBalancer.class == oldSelf.loadBalancer.class)
                maxItems: 8
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              logging:
                default: {}
                properties:
                  format:
                    default: Json
                    enum:
                    - Json
                    - Text
                    type: string
                  level:
                    default: info
                    enum:
                    - error
                    - warn
                    - info
                    - debug
                    - trace
                    type: string
                type: object
              masterService:
                default: {}
                properties:
                  enabled:
                    default: false
                    type: boolean
                type: object
              monitoring:
                default: {}
                properties:
                  dashboards:
                    default: {}
                    properties:
                      enabled:
                        default: false
                        type: boolean
                    type: object
                  podMonitor:
                    default: {}
                    properties:
                      enabled:
                        default: false
                        type: boolean
                      interval:
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                      labels:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        maxProperties: 64
                        type: object
                    type: object
                  prometheusRule:
                    default: {}
                    properties:
                      enabled:
                        default: false
                        type: boolean
                      labels:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        maxProperties: 64
                        type: object
                      runbookUrl:
                        maxLength: 512
                        minLength: 1
                        type: string
                    type: object
                type: object
              nameServers:
                default: {}
                properties:
                  config:
                    default: {}
                    maxProperties: 128
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  external:
                    items:
                      maxLength: 259
                      minLength: 3
                      type: string
                    maxItems: 9
                    type: array
                  externalAccess:
                    default: ReadOnly
                    enum:
                    - ReadOnly
                    - ReadWrite
                    type: string
                  externalListener:
                    default: internal
                    maxLength: 12
                    minLength: 1
                    type: string
                  podTemplate:
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  replicas:
                    default: 3
                    format: int32
                    maximum: 9
                    minimum: 1
                    type: integer
                  resources:
                    default: {}
                    properties:
                      limits:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        maxProperties: 64
                        type: object
                    type: object
                  scheduling:
                    default: {}
                    properties:
                      affinity:
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    type: array
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                        type: object
                      antiAffinity:
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      minZones:
                        format: int32
                        maximum: 16
                        minimum: 1
                        type: integer
                      nodeSelector:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        maxProperties: 64
                        type: object
                      priorityClassName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      runtimeClassName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      schedulerName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      tolerations:
                        items:
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              type: integer
                            value:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    nullable: true
                                    type: string
                                  type: object
                              type: object
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                            maxSkew:
                              type: integer
                            minDomains:
                              type: integer
                            nodeAffinityPolicy:
                              type: string
                            nodeTaintsPolicy:
                              type: string
                            topologyKey:
                              type: string
                            whenUnsatisfiable:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      zoneSpread:
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      zones:
                        items:
                          maxLength: 63
                          minLength: 1
                          type: string
                        maxItems: 64
                        type: array
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .zones
                      message: "needs zoneSpread Disabled: a group in one zone cannot be spread over zones"
                      rule: "!has(self.zones) || self.zones.size() == 0 || (has(self.zoneSpread) && self.zoneSpread == 'Disabled')"
                  warmUp:
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h|d))+$
                    type: string
                type: object
              namespaceLimits:
                properties:
                  groups:
                    format: int32
                    maximum: 1000000
                    minimum: 0
                    type: integer
                  queues:
                    format: int32
                    maximum: 1000000
                    minimum: 0
                    type: integer
                  topics:
                    format: int32
                    maximum: 1000000
                    minimum: 0
                    type: integer
                  users:
                    format: int32
                    maximum: 1000000
                    minimum: 0
                    type: integer
                type: object
              networkPolicy:
                default: {}
                properties:
                  enabled:
                    default: true
                    type: boolean
                type: object
              paused:
                default: false
                type: boolean
              podDisruptionBudget:
                default: {}
                properties:
                  enabled:
                    default: true
                    type: boolean
                type: object
              proxy:
                properties:
                  autoscaling:
                    properties:
                      max:
                        format: int32
                        maximum: 64
                        minimum: 1
                        type: integer
                      min:
                        format: int32
                        maximum: 64
                        minimum: 1
                        type: integer
                      targetCPUPercent:
                        format: int32
                        maximum: 100
                        minimum: 1
                        type: integer
                    required:
                    - max
                    - min
                    type: object
                  config:
                    maxProperties: 128
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  enabled:
                    type: boolean
                  networkPolicyPeers:
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  podTemplate:
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  remoting:
                    properties:
                      advertised:
                        maxLength: 261
                        minLength: 1
                        type: string
                      enabled:
                        type: boolean
                      service:
                        properties:
                          annotations:
                            additionalProperties:
                              maxLength: 1024
                              nullable: true
                              type: string
                            maxProperties: 64
                            type: object
                          nodePort:
                            format: int32
                            maximum: 65535
                            minimum: 1
                            type: integer
                          tls:
                            properties:
                              mode:
                                enum:
                                - Disabled
                                - Permissive
                                - Required
                                type: string
                            required:
                            - mode
                            type: object
                          type:
                            enum:
                            - ClusterIP
                            - NodePort
                            - LoadBalancer
                            type: string
                        type: object
                    type: object
                  replicas:
                    format: int32
                    maximum: 64
                    minimum: 1
                    type: integer
                  resources:
                    properties:
                      limits:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        maxProperties: 64
                        type: object
                    type: object
                  scheduling:
                    properties:
                      affinity:
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      type: object
                                      x-kubernetes-preserve-unknown-fields: true
                                    type: array
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                        type: object
                      antiAffinity:
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      minZones:
                        format: int32
                        maximum: 16
                        minimum: 1
                        type: integer
                      nodeSelector:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        maxProperties: 64
                        type: object
                      priorityClassName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      runtimeClassName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      schedulerName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      tolerations:
                        items:
                          properties:
                            effect:
                              type: string
                            key:
                              type: string
                            operator:
                              type: string
                            tolerationSeconds:
                              type: integer
                            value:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    nullable: true
                                    type: string
                                  type: object
                              type: object
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                            maxSkew:
                              type: integer
                            minDomains:
                              type: integer
                            nodeAffinityPolicy:
                              type: string
                            nodeTaintsPolicy:
                              type: string
                            topologyKey:
                              type: string
                            whenUnsatisfiable:
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      zoneSpread:
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        - null
                        type: string
                      zones:
                        items:
                          maxLength: 63
                          minLength: 1
                          type: string
                        maxItems: 64
                        type: array
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .zones
                      message: "needs zoneSpread Disabled: a group in one zone cannot be spread over zones"
                      rule: "!has(self.zones) || self.zones.size() == 0 || (has(self.zoneSpread) && self.zoneSpread == 'Disabled')"
                  service:
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        maxProperties: 64
                        type: object
                      tls:
                        properties:
                          mode:
                            enum:
                            - Disabled
                            - Permissive
                            - Required
                            type: string
                        required:
                        - mode
                        type: object
                      type:
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                type: object
              relay:
                properties:
                  nodeSelector:
                    additionalProperties:
                      maxLength: 1024
                      nullable: true
                      type: string
                    maxProperties: 64
                    type: object
                  podTemplate:
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  priorityClassName:
                    maxLength: 253
                    minLength: 1
                    type: string
                  resources:
                    default: {}
                    properties:
                      limits:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        maxProperties: 64
                        type: object
                    type: object
                  tolerations:
                    items:
                      properties:
                        effect:
                          type: string
                        key:
                          type: string
                        operator:
                          type: string
                        tolerationSeconds:
                          type: integer
                        value:
                          type: string
                      type: object
                    maxItems: 64
                    type: array
                type: object
              restore:
                properties:
                  allowMissingMessages:
                    type: boolean
                  from:
                    properties:
                      caSecretRef:
                        properties:
                          name:
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                      credentials:
                        properties:
                          secretRef:
                            properties:
                              name:
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - name
                            type: object
                          workloadIdentity:
                            default: false
                            type: boolean
                        type: object
                        x-kubernetes-validations:
                        - message: "needs either secretRef or workloadIdentity: true"
                          rule: has(self.secretRef) != self.workloadIdentity
                      encryption:
                        properties:
                          secretRef:
                            properties:
                              name:
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - name
                            type: object
                        required:
                        - secretRef
                        type: object
                      endpoint:
                        maxLength: 512
                        minLength: 1
                        type: string
                      region:
                        maxLength: 63
                        minLength: 1
                        type: string
                      url:
                        maxLength: 512
                        minLength: 1
                        type: string
                      virtualHosted:
                        type: boolean
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .url
                      message: "required: a URL with s3://, gs://, az:// or file:// and no credentials, such as s3://backups/orders"
                      rule: has(self.url) && self.url.matches('^((s3|gs|az)://[^@?]+|file:///.*)$')
                    - fieldPath: .endpoint
                      message: must be a URL with https:// or http:// and no credentials
                      rule: "!has(self.endpoint) || self.endpoint.matches('^https?://[^@?]+$')"
                  time:
                    maxLength: 64
                    minLength: 1
                    type: string
                type: object
                x-kubernetes-validations:
                - fieldPath: .time
                  message: must be a date and time with its zone, such as 2026-12-24T10:15:00Z
                  rule: "!has(self.time) || self.time.matches('^[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt ][0-9:.]+([Zz]|[+-][0-9:]+)$')"
              scheduling:
                properties:
                  affinity:
                    properties:
                      nodeAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            properties:
                              nodeSelectorTerms:
                                items:
                                  type: object
                                  x-kubernetes-preserve-unknown-fields: true
                                type: array
                            type: object
                        type: object
                      podAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            type: array
                        type: object
                      podAntiAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            type: array
                        type: object
                    type: object
                  antiAffinity:
                    enum:
                    - Required
                    - Preferred
                    - Disabled
                    - null
                    type: string
                  minZones:
                    format: int32
                    maximum: 16
                    minimum: 1
                    type: integer
                  nodeSelector:
                    additionalProperties:
                      maxLength: 1024
                      nullable: true
                      type: string
                    maxProperties: 64
                    type: object
                  priorityClassName:
                    maxLength: 253
                    minLength: 1
                    type: string
                  runtimeClassName:
                    maxLength: 253
                    minLength: 1
                    type: string
                  schedulerName:
                    maxLength: 253
                    minLength: 1
                    type: string
                  tolerations:
                    items:
                      properties:
                        effect:
                          type: string
                        key:
                          type: string
                        operator:
                          type: string
                        tolerationSeconds:
                          type: integer
                        value:
                          type: string
                      type: object
                    maxItems: 64
                    type: array
                  topologySpreadConstraints:
                    items:
                      properties:
                        labelSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                type: object
                              type: array
                            matchLabels:
                              additionalProperties:
                                nullable: true
                                type: string
                              type: object
                          type: object
                        matchLabelKeys:
                          items:
                            type: string
                          type: array
                        maxSkew:
                          type: integer
                        minDomains:
                          type: integer
                        nodeAffinityPolicy:
                          type: string
                        nodeTaintsPolicy:
                          type: string
                        topologyKey:
                          type: string
                        whenUnsatisfiable:
                          type: string
                      type: object
                    maxItems: 64
                    type: array
                  zoneSpread:
                    enum:
                    - Required
                    - Preferred
                    - Disabled
                    - null
                    type: string
                  zones:
                    items:
                      maxLength: 63
                      minLength: 1
                      type: string
                    maxItems: 64
                    type: array
                type: object
                x-kubernetes-validations:
                - fieldPath: .zones
                  message: "needs zoneSpread Disabled: a group in one zone cannot be spread over zones"
                  rule: "!has(self.zones) || self.zones.size() == 0 || (has(self.zoneSpread) && self.zoneSpread == 'Disabled')"
              serviceAccountName:
                maxLength: 253
                minLength: 1
                type: string
              stopped:
                default: false
                type: boolean
              tls:
                properties:
                  alternativeNames:
                    items:
                      maxLength: 253
                      minLength: 1
                      type: string
                    maxItems: 64
                    type: array
                  certificate:
                    properties:
                      commonName:
                        maxLength: 64
                        minLength: 1
                        type: string
                      internalNames:
                        default: All
                        enum:
                        - All
                        - Qualified
                        - None
                        type: string
                      keyType:
                        default: ECDSA256
                        enum:
                        - ECDSA256
                        - ECDSA384
                        - RSA2048
                        - RSA3072
                        - RSA4096
                        type: string
                      subject:
                        properties:
                          countries:
                            items:
                              maxLength: 1024
                              type: string
                            maxItems: 64
                            type: array
                          localities:
                            items:
                              maxLength: 1024
                              type: string
                            maxItems: 64
                            type: array
                          organizationalUnits:
                            items:
                              maxLength: 1024
                              type: string
                            maxItems: 64
                            type: array
                          organizations:
                            items:
                              maxLength: 1024
                              type: string
                            maxItems: 64
                            type: array
                          provinces:
                            items:
                              maxLength: 1024
                              type: string
                            maxItems: 64
                            type: array
                        type: object
                    type: object
                  clientAuth:
                    default: None
                    enum:
                    - None
                    - Optional
                    - Required
                    type: string
                  internal:
                    enum:
                    - Disabled
                    - Required
                    type: string
                  issuer:
                    default: {}
                    properties:
                      issuerRef:
                        properties:
                          group:
                            default: cert-manager.io
                            maxLength: 253
                            minLength: 1
                            type: string
                          kind:
                            default: Issuer
                            maxLength: 63
                            minLength: 1
                            type: string
                          name:
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                      secretName:
                        maxLength: 253
                        minLength: 1
                        type: string
                      type:
                        default: SelfSigned
                        enum:
                        - SelfSigned
                        - CertManager
                        - Secret
                        type: string
                    type: object
                  renewBefore:
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h|d))+$
                    type: string
                  validity:
                    default: 2160h
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h|d))+$
                    type: string
                type: object
              userIds:
                default: Fixed
                enum:
                - Fixed
                - Platform
                type: string
              version:
                maxLength: 64
                type: string
            required:
            - brokers
            type: object
            x-kubernetes-validations:
            - fieldPath: .clusterName
              message: "cannot change: clients and stored data know the cluster by it"
              rule: >-
                has(self.clusterName) == has(oldSelf.clusterName) && (!has(self.clusterName) ||
                self.clusterName == oldSelf.clusterName)
            - fieldPath: .controllers
              message: only with brokers.replication.mode Controller; remove it
              rule: "!has(self.controllers) || !has(self.brokers.replication.mode) || self.brokers.replication.mode == 'Controller'"
            - fieldPath: .brokers.replication.mode
              message: "cannot change from Controller to another mode: nothing would elect masters any more"
              rule: "!has(oldSelf.brokers.replication.mode) || !has(self.brokers.replication.mode) || oldSelf.brokers.replication.mode != 'Controller' || self.brokers.replication.mode == 'Controller'"
            - fieldPath: .listeners
              message: >-
                one listener must be named internal and have type PodIP, PodService, NodeLocal
                or HostNetwork
              rule: >-
                self.listeners.exists_one(l, l.name == 'internal' && l.type in ['PodIP',
                'PodService', 'NodeLocal', 'HostNetwork'])
            - fieldPath: .listeners
              message: "ports of listeners must differ, and not by 2: each listener also opens the port two below its own"
              rule: >-
                self.listeners.all(a, self.listeners.exists_one(b, b.port == a.port || b.port
                == a.port - 2 || b.port == a.port + 2))
            - fieldPath: .listeners
              message: only one listener may have type HostNetwork
              rule: self.listeners.filter(l, l.type == 'HostNetwork').size() <= 1
            - fieldPath: .restore
              message: "needs restore.from or spec.archive: there is nothing to restore"
              rule: "!has(self.restore) || has(self.restore.from) || has(self.archive)"
          status:
            default:
              observedGeneration: -1
            properties:
              admissionChanges:
                items:
                  properties:
                    fields:
                      default: ""
                      maxLength: 1024
                      type: string
                    hash:
                      default: ""
                      maxLength: 1024
                      type: string
                    object:
                      default: ""
                      maxLength: 1024
                      type: string
                  type: object
                maxItems: 256
                type: array
              archive:
                properties:
                  groups:
                    default: []
                    items:
                      properties:
                        claim:
                          maxLength: 1024
                          type: string
                        gaps:
                          format: int64
                          type: integer
                        index:
                          format: int32
                          type: integer
                        joinedLater:
                          type: boolean
                        lagSeconds:
                          format: int64
                          type: integer
                        maxLagSeconds:
                          format: int64
                          type: integer
                        message:
                          maxLength: 1024
                          type: string
                        name:
                          default: ""
                          maxLength: 1024
                          type: string
                        primaryActivity:
                          maxLength: 1024
                          type: string
                        primarySite:
                          maxLength: 1024
                          type: string
                        reason:
                          maxLength: 1024
                          type: string
                        restorableFrom:
                          maxLength: 1024
                          type: string
                        restorableTo:
                          maxLength: 1024
                          type: string
                        role:
                          default: Primary
                          maxLength: 1024
                          type: string
                        served:
                          default: false
                          type: boolean
                        strandedBytes:
                          format: int64
                          type: integer
                      required:
                      - index
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-map-keys:
                    - index
                    x-kubernetes-list-type: map
                  groupsFromArchive:
                    type: boolean
                  groupsPending:
                    type: boolean
                  missingGroups:
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 64
                    type: array
                  owner:
                    default: ""
                    maxLength: 1024
                    type: string
                  restorableFrom:
                    maxLength: 1024
                    type: string
                  restorableTo:
                    maxLength: 1024
                    type: string
                  restoreTime:
                    maxLength: 1024
                    type: string
                  role:
                    default: Primary
                    maxLength: 1024
                    type: string
                  uncertainGroups:
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 64
                    type: array
                type: object
              brokers:
                default:
                  groupStatuses: []
                  groups: 0
                  inSyncMembers: 0
                  members: 0
                  nextGroupIndex: 0
                  readyGroups: 0
                  writableGroups: 0
                properties:
                  durability:
                    maxLength: 1024
                    type: string
                  groupStatuses:
                    default: []
                    items:
                      properties:
                        drain:
                          properties:
                            phase:
                              default: ""
                              maxLength: 1024
                              type: string
                            remainingMessages:
                              default: 0
                              format: int64
                              type: integer
                            startedAt:
                              maxLength: 1024
                              type: string
                            topLags:
                              default: []
                              items:
                                maxLength: 1024
                                type: string
                              maxItems: 10
                              type: array
                          type: object
                        epoch:
                          format: int64
                          type: integer
                        inSync:
                          default: []
                          items:
                            format: int32
                            type: integer
                          maxItems: 5
                          type: array
                        index:
                          format: int32
                          type: integer
                        master:
                          maxLength: 1024
                          type: string
                        members:
                          default: []
                          items:
                            properties:
                              address:
                                maxLength: 1024
                                type: string
                              brokerId:
                                format: int64
                                type: integer
                              configHash:
                                maxLength: 1024
                                type: string
                              diskUsedPercent:
                                format: int32
                                type: integer
                              lagBytes:
                                format: int64
                                type: integer
                              message:
                                maxLength: 1024
                                type: string
                              ordinal:
                                format: int32
                                type: integer
                              pod:
                                default: ""
                                maxLength: 1024
                                type: string
                              ready:
                                default: false
                                type: boolean
                              role:
                                maxLength: 1024
                                type: string
                              storeId:
                                maxLength: 1024
                                type: string
                              warnings:
                                items:
                                  properties:
                                    message:
                                      default: ""
                                      maxLength: 1024
                                      type: string
                                    reason:
                                      default: ""
                                      maxLength: 1024
                                      type: string
                                  type: object
                                maxItems: 16
                                type: array
                            required:
                            - ordinal
                            type: object
                          maxItems: 5
                          type: array
                          x-kubernetes-list-map-keys:
                          - ordinal
                          x-kubernetes-list-type: map
                        name:
                          default: ""
                          maxLength: 1024
                          type: string
                        state:
                          default: ""
                          maxLength: 1024
                          type: string
                      required:
                      - index
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-map-keys:
                    - index
                    x-kubernetes-list-type: map
                  groups:
                    default: 0
                    format: int32
                    type: integer
                  inSyncMembers:
                    default: 0
                    format: int32
                    type: integer
                  members:
                    default: 0
                    format: int32
                    type: integer
                  mqttHomeGroup:
                    maxLength: 1024
                    type: string
                  nextGroupIndex:
                    default: 0
                    format: int32
                    type: integer
                  readyGroups:
                    default: 0
                    format: int32
                    type: integer
                  selector:
                    maxLength: 1024
                    type: string
                  writableGroups:
                    default: 0
                    format: int32
                    type: integer
                type: object
              certificates:
                default: []
                items:
                  properties:
                    name:
                      default: ""
                      maxLength: 1024
                      type: string
                    notAfter:
                      default: ""
                      maxLength: 1024
                      type: string
                  type: object
                maxItems: 64
                type: array
              conditions:
                default: []
                items:
                  properties:
                    lastTransitionTime:
                      maxLength: 64
                      type: string
                    message:
                      maxLength: 1024
                      type: string
                    observedGeneration:
                      format: int64
                      type: integer
                    reason:
                      maxLength: 63
                      minLength: 1
                      type: string
                    status:
                      maxLength: 7
                      pattern: ^(True|False|Unknown)$
                      type: string
                    type:
                      maxLength: 63
                      minLength: 1
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              console:
                properties:
                  ready:
                    default: 0
                    format: int32
                    type: integer
                  replicas:
                    default: 0
                    format: int32
                    type: integer
                type: object
              controllers:
                properties:
                  identity:
                    maxLength: 1024
                    type: string
                  initialized:
                    default: false
                    type: boolean
                  leader:
                    maxLength: 1024
                    type: string
                  members:
                    default: []
                    items:
                      properties:
                        nodeId:
                          default: ""
                          maxLength: 1024
                          type: string
                        pod:
                          default: ""
                          maxLength: 1024
                          type: string
                        ready:
                          default: false
                          type: boolean
                        role:
                          default: ""
                          maxLength: 1024
                          type: string
                      type: object
                    maxItems: 5
                    type: array
                  ready:
                    default: 0
                    format: int32
                    type: integer
                  replicas:
                    default: 0
                    format: int32
                    type: integer
                type: object
              effective:
                properties:
                  aclEnabled:
                    type: boolean
                  flushMode:
                    enum:
                    - Async
                    - Sync
                    type: string
                  internalTls:
                    enum:
                    - Disabled
                    - Required
                    type: string
                  listenerTls:
                    additionalProperties:
                      enum:
                      - Disabled
                      - Permissive
                      - Required
                      nullable: true
                      type: string
                    maxProperties: 64
                    type: object
                  replicasPerGroup:
                    format: int32
                    type: integer
                  replicationMode:
                    enum:
                    - Async
                    - Sync
                    - Controller
                    type: string
                  whenFull:
                    enum:
                    - DeleteOldest
                    - RejectSends
                    type: string
                required:
                - aclEnabled
                - flushMode
                - internalTls
                - listenerTls
                - replicasPerGroup
                - replicationMode
                - whenFull
                type: object
              endpoints:
                default:
                  byListener: {}
                properties:
                  amqp:
                    maxLength: 1024
                    type: string
                  byListener:
                    additionalProperties:
                      items:
                        maxLength: 1024
                        type: string
                      maxItems: 64
                      nullable: true
                      type: array
                    default: {}
                    maxProperties: 64
                    type: object
                  console:
                    maxLength: 1024
                    type: string
                  mqtt:
                    maxLength: 1024
                    type: string
                  nameServerIPs:
                    maxLength: 1024
                    type: string
                  nameServers:
                    maxLength: 1024
                    type: string
                  proxy:
                    maxLength: 1024
                    type: string
                  proxyRemoting:
                    maxLength: 1024
                    type: string
                type: object
              gateway:
                properties:
                  ready:
                    default: 0
                    format: int32
                    type: integer
                  replicas:
                    default: 0
                    format: int32
                    type: integer
                type: object
              lastFailover:
                properties:
                  at:
                    default: ""
                    maxLength: 1024
                    type: string
                  cause:
                    default: ""
                    maxLength: 1024
                    type: string
                  elected:
                    default: ""
                    maxLength: 1024
                    type: string
                  epoch:
                    default: 0
                    format: int64
                    type: integer
                  from:
                    default: ""
                    maxLength: 1024
                    type: string
                  group:
                    default: 0
                    format: int32
                    type: integer
                  possibleLoss:
                    default: false
                    type: boolean
                  to:
                    default: ""
                    maxLength: 1024
                    type: string
                  writable:
                    default: ""
                    maxLength: 1024
                    type: string
                type: object
              lossyFailover:
                properties:
                  at:
                    default: ""
                    maxLength: 1024
                    type: string
                  cause:
                    default: ""
                    maxLength: 1024
                    type: string
                  elected:
                    default: ""
                    maxLength: 1024
                    type: string
                  epoch:
                    default: 0
                    format: int64
                    type: integer
                  from:
                    default: ""
                    maxLength: 1024
                    type: string
                  group:
                    default: 0
                    format: int32
                    type: integer
                  possibleLoss:
                    default: false
                    type: boolean
                  to:
                    default: ""
                    maxLength: 1024
                    type: string
                  writable:
                    default: ""
                    maxLength: 1024
                    type: string
                type: object
              nameServers:
                default:
                  ready: 0
                  replicas: 0
                properties:
                  ready:
                    default: 0
                    format: int32
                    type: integer
                  replicas:
                    default: 0
                    format: int32
                    type: integer
                type: object
              observedGeneration:
                default: -1
                format: int64
                type: integer
              operator:
                default:
                  version: ""
                properties:
                  imagePrefix:
                    maxLength: 1024
                    type: string
                  pullSecrets:
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 64
                    type: array
                  version:
                    default: ""
                    maxLength: 1024
                    type: string
                type: object
              proxy:
                properties:
                  ready:
                    default: 0
                    format: int32
                    type: integer
                  replicas:
                    default: 0
                    format: int32
                    type: integer
                type: object
              relay:
                properties:
                  nodesWithoutRelay:
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 16
                    type: array
                  ready:
                    default: 0
                    format: int32
                    type: integer
                  replicas:
                    default: 0
                    format: int32
                    type: integer
                type: object
              rollout:
                properties:
                  current:
                    maxLength: 1024
                    type: string
                  done:
                    default: 0
                    format: int32
                    type: integer
                  id:
                    default: ""
                    maxLength: 1024
                    type: string
                  reason:
                    default: ""
                    maxLength: 1024
                    type: string
                  total:
                    default: 0
                    format: int32
                    type: integer
                  waitingFor:
                    maxLength: 1024
                    type: string
                  waitingReason:
                    maxLength: 1024
                    type: string
                type: object
              storage:
                default:
                  lost: []
                  resizing: []
                properties:
                  lost:
                    default: []
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 64
                    type: array
                  mayBeLost:
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 64
                    type: array
                  resizing:
                    default: []
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 64
                    type: array
                type: object
              summary:
                default:
                  disk: ""
                  groups: ""
                  replicas: ""
                properties:
                  disk:
                    default: ""
                    maxLength: 1024
                    type: string
                  groups:
                    default: ""
                    maxLength: 1024
                    type: string
                  replicas:
                    default: ""
                    maxLength: 1024
                    type: string
                type: object
              targetVersion:
                maxLength: 1024
                type: string
              topics:
                properties:
                  moves:
                    default: []
                    items:
                      properties:
                        message:
                          default: ""
                          maxLength: 1024
                          type: string
                        phase:
                          default: ""
                          maxLength: 1024
                          type: string
                        topic:
                          default: ""
                          maxLength: 1024
                          type: string
                      type: object
                    maxItems: 64
                    type: array
                  omitted:
                    default: 0
                    format: int32
                    type: integer
                  ordered:
                    default: []
                    items:
                      properties:
                        groups:
                          default: []
                          items:
                            format: int32
                            type: integer
                          maxItems: 64
                          type: array
                        spread:
                          type: boolean
                        topic:
                          default: ""
                          maxLength: 1024
                          type: string
                      type: object
                    maxItems: 64
                    type: array
                  placed:
                    default: []
                    items:
                      properties:
                        groups:
                          default: []
                          items:
                            format: int32
                            type: integer
                          maxItems: 64
                          type: array
                        spread:
                          type: boolean
                        topic:
                          default: ""
                          maxLength: 1024
                          type: string
                      type: object
                    maxItems: 64
                    type: array
                type: object
              version:
                maxLength: 1024
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: >-
            metadata.name must start with a lower-case letter, continue with lower-case
            letters, digits and dashes, not end with a dash, and have at most 36 characters
          rule: self.metadata.name.matches('^[a-z]([-a-z0-9]{0,34}[a-z0-9])?$')
    served: true
    storage: false
    subresources:
      scale:
        labelSelectorPath: .status.brokers.selector
        specReplicasPath: .spec.brokers.groups
        statusReplicasPath: .status.brokers.groups
      status: {}
