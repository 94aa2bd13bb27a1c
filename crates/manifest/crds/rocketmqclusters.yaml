# Generated from manifest/src/cluster by `make generate`; a test fails when it is stale.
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
    - jsonPath: .spec.brokers.groups
      name: DESIRED
      type: integer
    - jsonPath: .status.brokers.groups
      name: GROUPS
      type: integer
    - jsonPath: .status.brokers.writableGroups
      name: WRITABLE
      type: integer
    - jsonPath: .status.brokers.members
      name: MEMBERS
      type: integer
    - jsonPath: .status.brokers.inSyncMembers
      name: INSYNC
      type: integer
    - jsonPath: .status.version
      name: VERSION
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: AGE
      type: date
    - jsonPath: .spec.brokers.replication.mode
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
        description: "A RocketMQ-compatible cluster: name servers, broker groups, and how they keep messages."
        properties:
          spec:
            description: What the cluster should be.
            properties:
              acl:
                default: {}
                description: Access control.
                properties:
                  defaultPolicy:
                    default: Deny
                    description: "What holds where no policy says anything. Default: `Deny`. Live."
                    enum:
                    - Deny
                    - Allow
                    type: string
                  enabled:
                    default: false
                    description: "Whether clients must say who they are. Default: false. Live."
                    type: boolean
                  enforcement:
                    default: Enforce
                    description: "Whether requests without the right are refused (`Enforce`), or logged, counted and served (`Report`). Default: `Enforce`. Live."
                    enum:
                    - Report
                    - Enforce
                    type: string
                  superUserSecretRef:
                    description: >-
                      The secret with `username` and `password` of the super user; required when
                      enabled. Live.
                    properties:
                      name:
                        description: Its name.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  version:
                    default: V2
                    description: "The generation of RocketMQ's access control; `V1` is refused, `gantry access import` converts its files. Default: `V2`. Fixed."
                    enum:
                    - V1
                    - V2
                    type: string
                type: object
              allowedNamespaces:
                description: "Label selector of the namespaces whose topics, groups and users may refer to this cluster. Default: none. Operator."
                type: object
                x-kubernetes-preserve-unknown-fields: true
              brokers:
                description: The broker groups.
                properties:
                  autoCreateConsumerGroups:
                    default: true
                    description: "Whether a consumer of an unknown group creates it. Default: true. Live."
                    type: boolean
                  autoCreateTopics:
                    default: false
                    description: "Whether a send to an unknown topic creates it. Default: false. Live."
                    type: boolean
                  config:
                    additionalProperties:
                      maxLength: 1024
                      nullable: true
                      x-kubernetes-int-or-string: true
                    default: {}
                    description: More settings of the broker by key, at most 128. Live or restart, by key.
                    maxProperties: 128
                    type: object
                  fenced:
                    description: Members that run without traffic. Live.
                    items:
                      description: A member that runs without traffic.
                      properties:
                        group:
                          description: The number of its group, 0 to 999.
                          format: int32
                          maximum: 999
                          minimum: 0
                          type: integer
                        ordinal:
                          description: Its place in the group, 0 to 4.
                          format: int32
                          maximum: 4
                          minimum: 0
                          type: integer
                      required:
                      - group
                      - ordinal
                      type: object
                    maxItems: 64
                    type: array
                  flush:
                    default: {}
                    description: When a message counts as on disk.
                    properties:
                      interval:
                        default: 500ms
                        description: "How often an `Async` broker flushes, a duration between 1ms and 60s. Default: `500ms`. Live."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h))+$
                        type: string
                      mode:
                        default: Async
                        description: "Whether an acknowledgement waits for the disk: `Async`: no, acknowledged messages survive the process but the last ones may not survive the host; `Sync`: yes, they survive a power loss. Default: `Async`. Live."
                        enum:
                        - Async
                        - Sync
                        type: string
                    type: object
                  groupNameTemplate:
                    default: "{cluster}-broker-{group}"
                    description: "The broker name of a group, with `{cluster}` (`metadata.name`) and `{group}` (its number) or `{letter}` (`a` for group 0, `aa` for group 26). Default: `{cluster}-broker-{group}`. Fixed."
                    maxLength: 127
                    type: string
                  groups:
                    default: 2
                    description: "How many groups, 0 to 64. Default: 2. Staged."
                    format: int32
                    maximum: 64
                    minimum: 0
                    type: integer
                  podTemplate:
                    description: >-
                      A partial PodTemplateSpec, merged last; the broker's own container is called
                      `broker`, its volume `data`. Restart.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  remove:
                    description: "Numbers of the groups that go first when `groups` becomes smaller. Default: the highest. Operator."
                    items:
                      format: int32
                      maximum: 999
                      minimum: 0
                      type: integer
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  replicasPerGroup:
                    default: 2
                    description: "Members per group, 1 to 5: one master, the rest slaves. Default: 2. Staged."
                    format: int32
                    maximum: 5
                    minimum: 1
                    type: integer
                  replication:
                    default: {}
                    description: How a group's members keep the same messages.
                    properties:
                      allAckInSyncStateSet:
                        description: "Whether all members in sync store a message before it is acknowledged; only with mode `Controller`, and false is not supported yet. Default: true. Live."
                        type: boolean
                      catchUpBytesPerSecond:
                        description: "How fast a master reads old messages from its disk for slaves that are behind, in bytes per second and in all, a quantity between 64Ki and 64Gi. Default: unlimited. Live."
                        maxLength: 32
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]iB?|[kMGTPE]|[eE]\+?[0-9]+)?$
                        x-kubernetes-int-or-string: true
                      maxSlaveLag:
                        default: 15s
                        description: "How long ago a slave may last have had all of the master's log to count as in sync, a duration between 1s and 1h. Default: `15s`. Live."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h))+$
                        type: string
                      minInSyncReplicas:
                        description: "How many members must be in sync for a message to be taken, 1 to 5; only with mode `Controller`. Default: 1 with up to 2 members per group, else 2. Live."
                        format: int32
                        maximum: 5
                        minimum: 1
                        type: integer
                      mode:
                        default: Async
                        description: "Who leads a group and what an acknowledgement means: `Async`: the first member leads, an acknowledged message is stored by it; `Sync`: the first member leads, an acknowledged message is stored by `requiredAcks` members; `Controller`: controllers elect the master and replace it when it fails, an acknowledged message is stored by all members in sync. Default: `Async`. Live between `Async` and `Sync`; the change to `Controller` restarts each group as a whole and cannot be taken back."
                        enum:
                        - Async
                        - Sync
                        - Controller
                        type: string
                      requiredAcks:
                        description: "How many members, the master included, store a message before it is acknowledged: 2 to 5, at most `replicasPerGroup`; only with mode `Sync`. Default: 2. Live."
                        format: int32
                        maximum: 5
                        minimum: 2
                        type: integer
                    type: object
                  resources:
                    default: {}
                    description: CPU and memory of each member. Restart.
                    properties:
                      limits:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: What it may use at most.
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: "What is set aside for it: amounts by resource, such as `cpu: 500m`."
                        maxProperties: 64
                        type: object
                    type: object
                  rollout:
                    default: {}
                    description: How members restart.
                    properties:
                      approval:
                        default: Automatic
                        description: "`Supervised`: masters wait for a person. Default: `Automatic`. Operator."
                        enum:
                        - Automatic
                        - Supervised
                        type: string
                      maxGroupsInParallel:
                        default: 1
                        description: "How many groups may have a member down for a restart at once, 1 to 8; with more than 1 nodes that are drained may take a member of each. Default: 1. Live."
                        format: int32
                        maximum: 8
                        minimum: 1
                        type: integer
                      pauseBetween:
                        default: 0s
                        description: "How long to wait between two groups, a duration. Default: `0s`. Operator."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h))+$
                        type: string
                      preferredMaster:
                        default: Any
                        description: "`Any`, or the ordinal that should lead: after a rollout the master moves back to it. Default: `Any`. Operator."
                        maxLength: 3
                        pattern: ^(Any|[0-4])$
                        type: string
                      primaryUpdate:
                        default: Switchover
                        description: "Whether a master hands over before it restarts; fixed modes always restart it. Default: `Switchover`. Operator."
                        enum:
                        - Switchover
                        - Restart
                        type: string
                      window:
                        default: []
                        description: "When restarts that are not urgent may happen, at most 8. Default: always. Operator."
                        items:
                          description: A time in which restarts that are not urgent may happen.
                          properties:
                            duration:
                              description: How long it lasts, a duration.
                              maxLength: 32
                              pattern: ^([0-9]+(ms|s|m|h))+$
                              type: string
                            schedule:
                              description: "When it begins, in cron's five fields, UTC: `0 3 * * 6`."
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
                    description: How groups go.
                    properties:
                      drainTimeout:
                        default: 24h
                        description: "After how long a drain is reported as blocked, a duration; nothing is removed then. Default: `24h`. Operator."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h))+$
                        type: string
                      idleGroups:
                        default: Block
                        description: "What a consumer group that nobody runs does to a drain. Default: `Block`. Operator."
                        enum:
                        - Block
                        - Drop
                        type: string
                      ignoreIdleGroupsAfter:
                        default: 0s
                        description: "After how long `Drop` gives up an idle group, a duration; 0s is never. Default: `0s`. Operator."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h))+$
                        type: string
                      migrateRemaining:
                        default: false
                        description: "Whether what nobody read is sent again to other groups. Default: false. Operator."
                        type: boolean
                      minDrainTime:
                        default: 60s
                        description: "How long a drained group stays, a duration: clients look for routes every 30 s. Default: `60s`. Operator."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h))+$
                        type: string
                      policy:
                        default: Drain
                        description: "`Drain`: a group goes when its consumers have read everything; `Refuse`: none goes; `Force`: one goes at once, with what was not read. Default: `Drain`. Operator."
                        enum:
                        - Drain
                        - Refuse
                        - Force
                        type: string
                    type: object
                  scaleOut:
                    default: {}
                    description: How groups are added.
                    properties:
                      readOnlyTime:
                        default: 60s
                        description: "How long a new group is readable before it takes messages, a duration up to `1h`. A consumer may start at the end of a queue that is new to it, and needs up to 50 s to find one. Default: `60s`. Operator."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h))+$
                        type: string
                    type: object
                  scheduling:
                    default:
                      antiAffinity: Preferred
                      zoneSpread: Preferred
                    description: Where members run. Restart.
                    properties:
                      affinity:
                        description: Affinity of the pods, beside the above.
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      antiAffinity:
                        default: Preferred
                        description: "Whether members of one group, or of the role, run on different nodes. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        type: string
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
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        description: Topology spread constraints of the pods, beside the above.
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      zoneSpread:
                        default: Preferred
                        description: "Whether they run in different zones. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        type: string
                      zones:
                        description: "Zones: group g runs wholly in the one numbered g modulo their count. Needs `zoneSpread: Disabled`."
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
                      rule: "!has(self.zones) || self.zones.size() == 0 || self.zoneSpread == 'Disabled'"
                  slaveRead:
                    default: true
                    description: "Whether consumers read from a slave while the master is down or too far ahead of them. Default: true. Live."
                    type: boolean
                  storage:
                    description: Where messages are kept and for how long; required.
                    properties:
                      accessMode:
                        default: ReadWriteOnce
                        description: "The access mode of the volumes. Default: `ReadWriteOnce`. Fixed."
                        enum:
                        - ReadWriteOnce
                        - ReadWriteOncePod
                        type: string
                      commitLog:
                        description: A second volume for the log itself; adding or removing it later is refused.
                        properties:
                          size:
                            description: Its size, a quantity. Staged, and only grows.
                            maxLength: 32
                            pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]iB?|[kMGTPE]|[eE]\+?[0-9]+)?$
                            x-kubernetes-int-or-string: true
                          storageClassName:
                            description: "Its storage class. Default: the Kubernetes cluster's. Fixed."
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - size
                        type: object
                        x-kubernetes-validations:
                        - fieldPath: .size
                          message: "cannot shrink: volumes only grow"
                          rule: "!has(self.size) || !has(oldSelf.size) || (type(self.size) == int ? quantity('0').add(self.size) : quantity(self.size.replace('B', ''))).compareTo((type(oldSelf.size) == int ? quantity('0').add(oldSelf.size) : quantity(oldSelf.size.replace('B', '')))) >= 0"
                      diskFullPercent:
                        default: 85
                        description: "Disk use in percent, 50 to 94, from which old messages go early; 5 higher, writes stop. Default: 85. Live."
                        format: int32
                        maximum: 94
                        minimum: 50
                        type: integer
                      fileReservedTime:
                        default: 72h
                        description: "How long messages are kept, a duration of whole hours, at least 1h. Default: `72h`. Live."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h))+$
                        type: string
                      onLostVolume:
                        default: Block
                        description: "What happens when a volume is gone: `Block`: wait for a person; `Replace`: copy from other members. Default: `Block`. Operator."
                        enum:
                        - Block
                        - Replace
                        type: string
                      size:
                        description: >-
                          The size of each member's volume, a quantity; required with a
                          `PersistentVolumeClaim`. Staged; volumes only grow.
                        maxLength: 32
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]iB?|[kMGTPE]|[eE]\+?[0-9]+)?$
                        x-kubernetes-int-or-string: true
                      storageClassName:
                        description: "The storage class of the volumes. Default: the Kubernetes cluster's. Fixed, as soon as there is a volume."
                        maxLength: 253
                        minLength: 1
                        type: string
                      type:
                        default: PersistentVolumeClaim
                        description: "Whether messages outlive the member: `PersistentVolumeClaim`: kept until deleted explicitly; `EmptyDir`: gone when the member is, for tests, needs `flush.mode: Async`. Default: `PersistentVolumeClaim`. Fixed."
                        enum:
                        - PersistentVolumeClaim
                        - EmptyDir
                        type: string
                      volumeAttributesClassName:
                        description: >-
                          The volume attributes class of the volumes; Kubernetes before 1.34 ignores it
                          unless told otherwise. Live.
                        maxLength: 253
                        minLength: 1
                        type: string
                      whenScaled:
                        default: Retain
                        description: "What becomes of the volumes of members that were scaled in. Default: `Retain`. Operator."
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
                      message: "cannot change: messages would stay behind"
                      rule: >-
                        has(self.type) == has(oldSelf.type) && (!has(self.type) || self.type ==
                        oldSelf.type)
                    - fieldPath: .accessMode
                      message: "cannot change: volumes keep their access mode"
                      rule: >-
                        has(self.accessMode) == has(oldSelf.accessMode) && (!has(self.accessMode) ||
                        self.accessMode == oldSelf.accessMode)
                    - fieldPath: .commitLog
                      message: "cannot be added or removed: messages would stay behind"
                      rule: has(self.commitLog) == has(oldSelf.commitLog)
                  terminationGracePeriod:
                    default: 120s
                    description: "How long a member may take to stop, a duration. Default: `120s`. Restart."
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h))+$
                    type: string
                  topicInheritance:
                    default: CopyUnmanaged
                    description: "Which topics a new group starts with; users and their rights are copied in any case. Default: `CopyUnmanaged`. Operator."
                    enum:
                    - None
                    - CopyUnmanaged
                    type: string
                required:
                - storage
                type: object
                x-kubernetes-validations:
                - fieldPath: .replication.mode
                  message: "Sync needs a slave that stores messages too: set replicasPerGroup to 2 or more, or the mode to Async"
                  rule: self.replication.mode != 'Sync' || self.replicasPerGroup >= 2
                - fieldPath: .replication.requiredAcks
                  message: only with replication.mode Sync, and at most replicasPerGroup
                  rule: "!has(self.replication.requiredAcks) || (self.replication.mode == 'Sync' && self.replication.requiredAcks <= self.replicasPerGroup)"
                - fieldPath: .replication.minInSyncReplicas
                  message: only with replication.mode Controller, and at most replicasPerGroup
                  rule: "!has(self.replication.minInSyncReplicas) || (self.replication.mode == 'Controller' && self.replication.minInSyncReplicas <= self.replicasPerGroup)"
                - fieldPath: .replication.allAckInSyncStateSet
                  message: only with replication.mode Controller; remove it
                  rule: "!has(self.replication.allAckInSyncStateSet) || self.replication.mode == 'Controller'"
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
                  message: "Sync needs storage.type PersistentVolumeClaim: what is lost with the member need not be flushed"
                  rule: self.storage.type != 'EmptyDir' || self.flush.mode == 'Async'
                - fieldPath: .config
                  message: >-
                    keys that say who a member is cannot be set; remove them. Instead of
                    flushDiskType set brokers.flush.mode, of brokerRole brokers.replication.mode, of
                    brokerClusterName clusterName, of brokerName brokers.groupNameTemplate, of listenPort and
                    brokerIP1 listeners
                  rule: "!self.config.exists(key, key in [\"adminPort\",\"adminTokenFile\",\"allAckInSyncStateSet\",\"bindAddress\",\"brokerClusterName\",\"brokerIP1\",\"brokerIP2\",\"brokerId\",\"brokerName\",\"brokerPermission\",\"brokerRole\",\"configRevision\",\"controllerAddr\",\"enableControllerMode\",\"expectedStoreId\",\"flushDiskType\",\"haAddress\",\"haListenPort\",\"haMasterAddress\",\"healthPort\",\"inSyncReplicas\",\"listenPort\",\"listeners\",\"memberAddress\",\"minInSyncReplicas\",\"namesrvAddr\",\"podIP\",\"secureListenPort\",\"storePathCommitLog\",\"storePathRootDir\"])"
                - fieldPath: .config.mappedFileSizeCommitLog
                  message: "cannot change: the files of stored messages have that size"
                  rule: >-
                    ('mappedFileSizeCommitLog' in self.config) == ('mappedFileSizeCommitLog' in
                    oldSelf.config) && (!('mappedFileSizeCommitLog' in self.config) ||
                    self.config['mappedFileSizeCommitLog'] == oldSelf.config['mappedFileSizeCommitLog'])
              clusterName:
                description: "The name RocketMQ clients and tools see, 1 to 64 letters, digits, `_`, `-`, `%` and `|`. Default: `metadata.name`. Fixed."
                maxLength: 64
                minLength: 1
                type: string
              console:
                default: {}
                description: The web console on Kubernetes; `gantry up` has one without it.
                properties:
                  enabled:
                    default: false
                    description: "Whether there is one. Default: false. Live."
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
                    description: "Who may connect, as peers of a NetworkPolicy. Default: those of the listener `internal`. Live."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  passwordSecretRef:
                    description: "A Secret with the login password under the key `password`. Where `acl` is enforced, people log in as users of the cluster instead. Default: a random password in the Secret `<name>-console`. Restart."
                    properties:
                      name:
                        description: Its name.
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
                    default: false
                    description: "Whether it refuses all changes. Default: false. Restart."
                    type: boolean
                  resources:
                    default: {}
                    description: Its CPU and memory. Restart.
                    properties:
                      limits:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: What it may use at most.
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: "What is set aside for it: amounts by resource, such as `cpu: 500m`."
                        maxProperties: 64
                        type: object
                    type: object
                  scheduling:
                    default: {}
                    description: Where it runs. Restart.
                    properties:
                      affinity:
                        description: Affinity of the pods, beside the above.
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      antiAffinity:
                        default: Preferred
                        description: "Whether members of one group, or of the role, run on different nodes. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        type: string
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
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        description: Topology spread constraints of the pods, beside the above.
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      zoneSpread:
                        default: Preferred
                        description: "Whether they run in different zones. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        type: string
                      zones:
                        description: "Zones: group g runs wholly in the one numbered g modulo their count. Needs `zoneSpread: Disabled`."
                        items:
                          maxLength: 63
                          minLength: 1
                          type: string
                        maxItems: 64
                        type: array
                    type: object
                  serviceAccountName:
                    description: "A service account with which it shows conditions and events, and requests restarts. Default: it has no access to Kubernetes. Restart."
                    maxLength: 253
                    minLength: 1
                    type: string
                type: object
              controllers:
                description: "The controllers, which elect masters; only with `brokers.replication.mode: Controller`."
                properties:
                  config:
                    additionalProperties:
                      maxLength: 1024
                      nullable: true
                      type: string
                    default: {}
                    description: More settings of the controller by key, at most 128. Live or restart, by key.
                    maxProperties: 128
                    type: object
                  failover:
                    default:
                      electionTimeout: 3s
                      heartbeatInterval: 500ms
                      leaseDuration: 2s
                      onControllerLoss: KeepServing
                      unclean: Never
                    description: How fast a dead master is replaced.
                    properties:
                      electionTimeout:
                        default: 3s
                        description: "After how long a silent master is replaced, a duration up to 2m and more than 500ms longer than `leaseDuration`. Default: `3s`. Live."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h))+$
                        type: string
                      heartbeatInterval:
                        default: 500ms
                        description: "How often a broker is heard of, a duration between 50ms and 10s. Default: `500ms`. Live."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h))+$
                        type: string
                      leaseDuration:
                        default: 2s
                        description: "How long a master may acknowledge without having been heard of, a duration up to 1m and longer than `heartbeatInterval`. Default: `2s`. Live."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h))+$
                        type: string
                      onControllerLoss:
                        default: KeepServing
                        description: "What masters do while no controller answers. Default: `KeepServing`. Live."
                        enum:
                        - KeepServing
                        - StopWrites
                        type: string
                      unclean:
                        default: Never
                        description: "Whether a person may make a member master that may miss messages. Default: `Never`. Live."
                        enum:
                        - Never
                        - Manual
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .electionTimeout
                      message: "must be more than 500ms longer than leaseDuration: two masters could acknowledge"
                      rule: >-
                        duration(self.electionTimeout) > duration(self.leaseDuration) +
                        duration('500ms')
                    - fieldPath: .leaseDuration
                      message: "must be longer than heartbeatInterval: every lease would run out"
                      rule: duration(self.leaseDuration) > duration(self.heartbeatInterval)
                  podTemplate:
                    description: >-
                      A partial PodTemplateSpec, merged last; the controller's own container is
                      called `controller`. Restart.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  replicas:
                    default: 3
                    description: "How many: 1, 3 or 5. Default: 3. Staged."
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
                        description: What it may use at most.
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: "What is set aside for it: amounts by resource, such as `cpu: 500m`."
                        maxProperties: 64
                        type: object
                    type: object
                  scheduling:
                    default:
                      antiAffinity: Preferred
                      zoneSpread: Preferred
                    description: Where controllers run. Restart.
                    properties:
                      affinity:
                        description: Affinity of the pods, beside the above.
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      antiAffinity:
                        default: Preferred
                        description: "Whether members of one group, or of the role, run on different nodes. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        type: string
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
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        description: Topology spread constraints of the pods, beside the above.
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      zoneSpread:
                        default: Preferred
                        description: "Whether they run in different zones. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        type: string
                      zones:
                        description: "Zones: group g runs wholly in the one numbered g modulo their count. Needs `zoneSpread: Disabled`."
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
                      rule: "!has(self.zones) || self.zones.size() == 0 || self.zoneSpread == 'Disabled'"
                  storage:
                    default:
                      size: 2Gi
                    description: Their volumes.
                    properties:
                      size:
                        default: 2Gi
                        description: "The size of each, a quantity. Default: `2Gi`. Staged, and only grows."
                        maxLength: 32
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]iB?|[kMGTPE]|[eE]\+?[0-9]+)?$
                        x-kubernetes-int-or-string: true
                      storageClassName:
                        description: "Their storage class. Default: the Kubernetes cluster's. Fixed."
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
                description: What becomes of volumes when the cluster is deleted.
                properties:
                  policy:
                    default: Retain
                    description: "Whether the brokers' volumes stay. Default: `Retain`. Operator."
                    enum:
                    - Retain
                    - Delete
                    type: string
                  protection:
                    default: false
                    description: "Whether a deletion is refused until this is false; where the policy of the chart `gantry-crds` is missing, it waits. Default: false. Operator."
                    type: boolean
                type: object
              dns:
                default: {}
                description: Names within the Kubernetes cluster.
                properties:
                  clusterDomain:
                    default: cluster.local
                    description: "The domain of the Kubernetes cluster. Default: `cluster.local`. Restart."
                    maxLength: 253
                    minLength: 1
                    type: string
                type: object
              gateway:
                default: {}
                description: The gateway for MQTT and AMQP 1.0 (JMS).
                properties:
                  autoscaling:
                    description: "Lets their number follow their load, instead of `replicas`; needs `resources.requests.cpu`. Default: it does not. Live."
                    properties:
                      max:
                        description: The most, 1 to 64.
                        format: int32
                        maximum: 64
                        minimum: 1
                        type: integer
                      min:
                        description: The fewest, 1 to 64.
                        format: int32
                        maximum: 64
                        minimum: 1
                        type: integer
                      targetCPUPercent:
                        default: 70
                        description: "The load aimed at, in percent of the requested CPU, 1 to 100. Default: 70."
                        format: int32
                        maximum: 100
                        minimum: 1
                        type: integer
                    required:
                    - max
                    - min
                    type: object
                  config:
                    additionalProperties:
                      maxLength: 1024
                      nullable: true
                      x-kubernetes-int-or-string: true
                    default: {}
                    description: More settings by key, at most 128. Restart.
                    maxProperties: 128
                    type: object
                  enabled:
                    default: false
                    description: "Whether there is one. Default: false. Live."
                    type: boolean
                  networkPolicyPeers:
                    description: "Who may connect, as peers of a NetworkPolicy. Default: those of the listener `internal`. Live."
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
                    default: 2
                    description: "How many, 1 to 64. Default: 2. Live."
                    format: int32
                    maximum: 64
                    minimum: 1
                    type: integer
                  resources:
                    default: {}
                    description: CPU and memory of each pod. Restart.
                    properties:
                      limits:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: What it may use at most.
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: "What is set aside for it: amounts by resource, such as `cpu: 500m`."
                        maxProperties: 64
                        type: object
                    type: object
                  scheduling:
                    default:
                      antiAffinity: Preferred
                      zoneSpread: Preferred
                    description: Where they run. Restart.
                    properties:
                      affinity:
                        description: Affinity of the pods, beside the above.
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      antiAffinity:
                        default: Preferred
                        description: "Whether members of one group, or of the role, run on different nodes. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        type: string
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
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        description: Topology spread constraints of the pods, beside the above.
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      zoneSpread:
                        default: Preferred
                        description: "Whether they run in different zones. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        type: string
                      zones:
                        description: "Zones: group g runs wholly in the one numbered g modulo their count. Needs `zoneSpread: Disabled`."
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
                      rule: "!has(self.zones) || self.zones.size() == 0 || self.zoneSpread == 'Disabled'"
                  service:
                    default: {}
                    description: How they are reached.
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        description: Annotations of their service. Live.
                        maxProperties: 64
                        type: object
                      type:
                        default: ClusterIP
                        description: "The type of their service. Default: `ClusterIP`. Live."
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                type: object
              image:
                default: {}
                description: Where images come from.
                properties:
                  overrides:
                    default: {}
                    description: >-
                      Full references, which may carry a digest, instead of prefix and version.
                      Restart.
                    properties:
                      broker:
                        description: The broker's image.
                        maxLength: 512
                        minLength: 1
                        type: string
                      console:
                        description: The console's image, which is that of the command `gantry`.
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
                    description: "Put before `gantry-broker`, `gantry-namesrv` and so on. Default: the operator's setting. Restart."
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
                      description: A secret for the registry.
                      properties:
                        name:
                          description: Its name.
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
                  tls:
                    mode: Disabled
                  type: PodService
                description: "Where clients reach brokers, at most 8, one of them `internal`. Default: one of type `PodService` at 10911. Restart."
                items:
                  description: One way for clients to reach every broker.
                  properties:
                    advertised:
                      description: The address that clients are told, instead of the one found. Live.
                      properties:
                        hostTemplate:
                          description: >-
                            The host, with `{cluster}`, `{group}`, `{ordinal}`, `{pod}`, `{node}` and
                            `{zone}`.
                          maxLength: 253
                          minLength: 1
                          type: string
                        portTemplate:
                          description: "The port, with `{group}` and `{ordinal}`. Default: the listener's."
                          maxLength: 64
                          minLength: 1
                          type: string
                      type: object
                    loadBalancer:
                      default: {}
                      description: With type `LoadBalancer`.
                      properties:
                        annotations:
                          additionalProperties:
                            maxLength: 1024
                            nullable: true
                            type: string
                          description: Annotations of its service, with the words of `advertised.hostTemplate`. Live.
                          maxProperties: 64
                          type: object
                        class:
                          description: "Its class. Default: the Kubernetes cluster's. Fixed."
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
                      description: Its name, a lower-case letter and up to 11 letters and digits.
                      maxLength: 12
                      pattern: ^[a-z][a-z0-9]{0,11}$
                      type: string
                    nameServerPort:
                      description: "The port of the name servers that answers with this listener's addresses. Default: 9876 plus the place in the list. Restart."
                      format: int32
                      maximum: 65535
                      minimum: 1024
                      type: integer
                    networkPolicyPeers:
                      description: "NetworkPolicyPeers that may connect. All listeners lead to one port of a broker: it is open to the peers of any of them, and to anyone while one listener has none; ports of name servers are each listener's own. Default: any. Live."
                      items:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      maxItems: 64
                      type: array
                    nodePort:
                      default: {}
                      description: With type `NodePort`.
                      properties:
                        addressType:
                          default: ExternalIP
                          description: "Which of a node's addresses clients are told. Default: `ExternalIP`. Live."
                          enum:
                          - ExternalIP
                          - InternalIP
                          type: string
                        base:
                          description: "The first; a broker has this plus 10 times its group plus its ordinal. Default: allocated by Kubernetes. Live."
                          format: int32
                          maximum: 65535
                          minimum: 1024
                          type: integer
                      type: object
                    port:
                      description: >-
                        The port, 1024 to 65535; the port two below it opens too. Restart of brokers
                        for `internal` and with type `HostNetwork`, else live.
                      format: int32
                      maximum: 65535
                      minimum: 1024
                      type: integer
                    tls:
                      default: {}
                      description: Encryption of its connections.
                      properties:
                        mode:
                          default: Disabled
                          description: "Whether clients may or must use TLS. Default: `Disabled`. Live."
                          enum:
                          - Disabled
                          - Permissive
                          - Required
                          type: string
                      type: object
                    type:
                      description: "How a broker is reached: at its pod (`PodIP`), a service of its own (`PodService`), a port of its node (`NodePort`), a load balancer of its own (`LoadBalancer`), on the node's network (`HostNetwork`) or at an address made from a pattern (`Template`). Live, but to or from `HostNetwork` restart."
                      enum:
                      - PodIP
                      - PodService
                      - NodePort
                      - LoadBalancer
                      - HostNetwork
                      - Template
                      type: string
                  required:
                  - name
                  - port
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
                description: What the members log.
                properties:
                  format:
                    default: Json
                    description: "How a line looks. Default: `Json`. Restart."
                    enum:
                    - Json
                    - Text
                    type: string
                  level:
                    default: info
                    description: "From which severity on a line is written. Default: `info`. Restart of name servers, one by one; brokers take it over."
                    enum:
                    - error
                    - warn
                    - info
                    - debug
                    - trace
                    type: string
                  targets:
                    additionalProperties:
                      maxLength: 1024
                      nullable: true
                      type: string
                    description: Levels of single parts, by their name. Live.
                    maxProperties: 64
                    type: object
                type: object
              masterService:
                default: {}
                description: A service per group that follows its master. Live.
                properties:
                  enabled:
                    default: false
                    description: "Whether it is there. Default: false. Live."
                    type: boolean
                type: object
              monitoring:
                default: {}
                description: What is made for Prometheus and Grafana.
                properties:
                  dashboards:
                    default: {}
                    description: >-
                      A dashboard for Grafana, as a ConfigMap with the label `grafana_dashboard`, by
                      which Grafana's sidecar finds it.
                    properties:
                      enabled:
                        default: false
                        description: "Whether it is there. Default: false. Live."
                        type: boolean
                    type: object
                  podMonitor:
                    default: {}
                    description: A PodMonitor for all members.
                    properties:
                      enabled:
                        default: false
                        description: "Whether it is made. Default: false. Live."
                        type: boolean
                      interval:
                        default: 30s
                        description: "How often metrics are read, a duration. Default: `30s`. Live."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h))+$
                        type: string
                      labels:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        description: Labels by which a Prometheus finds it. Live.
                        maxProperties: 64
                        type: object
                    type: object
                  prometheusRule:
                    default: {}
                    description: Alerts.
                    properties:
                      enabled:
                        default: false
                        description: "Whether they are made. Default: false. Live."
                        type: boolean
                      labels:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        description: Labels by which a Prometheus finds them. Live.
                        maxProperties: 64
                        type: object
                    type: object
                type: object
              nameServers:
                default: {}
                description: The name servers.
                properties:
                  config:
                    additionalProperties:
                      maxLength: 1024
                      nullable: true
                      x-kubernetes-int-or-string: true
                    default: {}
                    description: More settings of the name server by key, at most 128. Live or restart, by key.
                    maxProperties: 128
                    type: object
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
                    description: "Whom external name servers route to the brokers: `ReadOnly`: consumers; `ReadWrite`: producers too. Default: `ReadOnly`. Live."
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
                    description: "How many, 1 to 9. Default: 3. Staged; no broker restarts."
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
                        description: What it may use at most.
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: "What is set aside for it: amounts by resource, such as `cpu: 500m`."
                        maxProperties: 64
                        type: object
                    type: object
                  scheduling:
                    default:
                      antiAffinity: Preferred
                      zoneSpread: Preferred
                    description: Where name servers run. Restart.
                    properties:
                      affinity:
                        description: Affinity of the pods, beside the above.
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      antiAffinity:
                        default: Preferred
                        description: "Whether members of one group, or of the role, run on different nodes. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        type: string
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
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        description: Topology spread constraints of the pods, beside the above.
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      zoneSpread:
                        default: Preferred
                        description: "Whether they run in different zones. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        type: string
                      zones:
                        description: "Zones: group g runs wholly in the one numbered g modulo their count. Needs `zoneSpread: Disabled`."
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
                      rule: "!has(self.zones) || self.zones.size() == 0 || self.zoneSpread == 'Disabled'"
                  warmUp:
                    default: 10s
                    description: "How long a name server that starts waits for brokers to register, at most, before it counts as ready; less when brokers have come and no more do. A duration up to `10m`. Default: `10s`. Restart."
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h))+$
                    type: string
                type: object
              networkPolicy:
                default: {}
                description: Whether network policies are made. Live.
                properties:
                  enabled:
                    default: true
                    description: "Whether it is there. Default: true. Live."
                    type: boolean
                type: object
              paused:
                default: false
                description: "The operator writes nothing to the cluster while true; its members go on. A cluster that is deleted goes all the same. Default: false. Operator."
                type: boolean
              podDisruptionBudget:
                default: {}
                description: Whether pod disruption budgets are made. Live.
                properties:
                  enabled:
                    default: true
                    description: "Whether it is there. Default: true. Live."
                    type: boolean
                type: object
              proxy:
                default: {}
                description: The gRPC proxy.
                properties:
                  autoscaling:
                    description: "Lets their number follow their load, instead of `replicas`; needs `resources.requests.cpu`. Default: it does not. Live."
                    properties:
                      max:
                        description: The most, 1 to 64.
                        format: int32
                        maximum: 64
                        minimum: 1
                        type: integer
                      min:
                        description: The fewest, 1 to 64.
                        format: int32
                        maximum: 64
                        minimum: 1
                        type: integer
                      targetCPUPercent:
                        default: 70
                        description: "The load aimed at, in percent of the requested CPU, 1 to 100. Default: 70."
                        format: int32
                        maximum: 100
                        minimum: 1
                        type: integer
                    required:
                    - max
                    - min
                    type: object
                  config:
                    additionalProperties:
                      maxLength: 1024
                      nullable: true
                      x-kubernetes-int-or-string: true
                    default: {}
                    description: More settings by key, at most 128. Restart.
                    maxProperties: 128
                    type: object
                  enabled:
                    default: false
                    description: "Whether there is one. Default: false. Live."
                    type: boolean
                  networkPolicyPeers:
                    description: "Who may connect, as peers of a NetworkPolicy. Default: those of the listener `internal`. Live."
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
                    default: 2
                    description: "How many, 1 to 64. Default: 2. Live."
                    format: int32
                    maximum: 64
                    minimum: 1
                    type: integer
                  resources:
                    default: {}
                    description: CPU and memory of each pod. Restart.
                    properties:
                      limits:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: What it may use at most.
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          maxLength: 32
                          nullable: true
                          x-kubernetes-preserve-unknown-fields: true
                        description: "What is set aside for it: amounts by resource, such as `cpu: 500m`."
                        maxProperties: 64
                        type: object
                    type: object
                  scheduling:
                    default:
                      antiAffinity: Preferred
                      zoneSpread: Preferred
                    description: Where they run. Restart.
                    properties:
                      affinity:
                        description: Affinity of the pods, beside the above.
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      antiAffinity:
                        default: Preferred
                        description: "Whether members of one group, or of the role, run on different nodes. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        type: string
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
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        description: Topology spread constraints of the pods, beside the above.
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      zoneSpread:
                        default: Preferred
                        description: "Whether they run in different zones. Default: `Preferred`."
                        enum:
                        - Required
                        - Preferred
                        - Disabled
                        type: string
                      zones:
                        description: "Zones: group g runs wholly in the one numbered g modulo their count. Needs `zoneSpread: Disabled`."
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
                      rule: "!has(self.zones) || self.zones.size() == 0 || self.zoneSpread == 'Disabled'"
                  service:
                    default: {}
                    description: How they are reached.
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 1024
                          nullable: true
                          type: string
                        description: Annotations of their service. Live.
                        maxProperties: 64
                        type: object
                      type:
                        default: ClusterIP
                        description: "The type of their service. Default: `ClusterIP`. Live."
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                type: object
              serviceAccountName:
                description: "The service account of all pods. Default: `metadata.name`. Restart."
                maxLength: 253
                minLength: 1
                type: string
              stopped:
                default: false
                description: "All members stop, their volumes stay. Default: false. Staged."
                type: boolean
              tls:
                description: Encryption; without it there is none.
                properties:
                  clientAuth:
                    default: None
                    description: "Whether clients may or must show a certificate. Default: `None`. Live."
                    enum:
                    - None
                    - Optional
                    - Required
                    type: string
                  internal:
                    default: Disabled
                    description: "Whether members talk to each other encrypted. Default: `Disabled`. Staged."
                    enum:
                    - Disabled
                    - Required
                    type: string
                  issuer:
                    default: {}
                    description: Who issues certificates. Staged.
                    properties:
                      issuerRef:
                        description: The issuer, with type `CertManager`.
                        properties:
                          group:
                            default: cert-manager.io
                            description: "The API group of its kind. Default: `cert-manager.io`."
                            maxLength: 253
                            minLength: 1
                            type: string
                          kind:
                            default: Issuer
                            description: "Its kind: `Issuer`, `ClusterIssuer` or another. Default: `Issuer`."
                            maxLength: 63
                            minLength: 1
                            type: string
                          name:
                            description: Its name.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                      secretName:
                        description: >-
                          The secret with `tls.crt`, `tls.key` and, for `clientAuth`, `ca.crt`, with type
                          `Secret`.
                        maxLength: 253
                        minLength: 1
                        type: string
                      type:
                        default: SelfSigned
                        description: "The operator (`SelfSigned`), cert-manager (`CertManager`), or somebody who fills a secret (`Secret`). Default: `SelfSigned`."
                        enum:
                        - SelfSigned
                        - CertManager
                        - Secret
                        type: string
                    type: object
                  renewBefore:
                    default: 720h
                    description: "How long before its end a certificate is renewed, a duration. Default: `720h`. Live."
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h))+$
                    type: string
                  validity:
                    default: 2160h
                    description: "How long a certificate is valid, a duration of at least `1m`. Default: `2160h`. Live."
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h))+$
                    type: string
                type: object
              userIds:
                default: Fixed
                description: "Who sets the user and group of all pods: `Fixed`: 65532; `Platform`: nobody here, as OpenShift wants it, which gives each namespace its own. Default: `Fixed`. Restart."
                enum:
                - Fixed
                - Platform
                type: string
              version:
                description: The version of Gantry that runs, such as `0.1.0`. Restart.
                maxLength: 64
                type: string
            required:
            - brokers
            - version
            type: object
            x-kubernetes-validations:
            - fieldPath: .clusterName
              message: "cannot change: clients and stored data know the cluster by it"
              rule: >-
                has(self.clusterName) == has(oldSelf.clusterName) && (!has(self.clusterName) ||
                self.clusterName == oldSelf.clusterName)
            - fieldPath: .controllers
              message: only with brokers.replication.mode Controller; remove it
              rule: self.brokers.replication.mode == 'Controller' || !has(self.controllers)
            - fieldPath: .brokers.replication.mode
              message: "cannot change from Controller to another mode: nothing would elect masters any more"
              rule: >-
                oldSelf.brokers.replication.mode != 'Controller' ||
                self.brokers.replication.mode == 'Controller'
            - fieldPath: .acl.superUserSecretRef
              message: "required with acl.enabled: without a super user nobody could administer the cluster"
              rule: "!self.acl.enabled || has(self.acl.superUserSecretRef)"
            - fieldPath: .listeners
              message: >-
                a listener with tls.mode Permissive or Required needs spec.tls, which says who
                issues certificates
              rule: self.listeners.all(l, l.tls.mode == 'Disabled') || has(self.tls)
            - fieldPath: .listeners
              message: >-
                one listener must be named internal and have type PodIP, PodService or
                HostNetwork
              rule: >-
                self.listeners.exists_one(l, l.name == 'internal' && l.type in ['PodIP',
                'PodService', 'HostNetwork'])
            - fieldPath: .listeners
              message: "ports of listeners must differ, and not by 2: each listener also opens the port two below its own"
              rule: >-
                self.listeners.all(a, self.listeners.exists_one(b, b.port == a.port || b.port
                == a.port - 2 || b.port == a.port + 2))
            - fieldPath: .listeners
              message: only one listener may have type HostNetwork
              rule: self.listeners.filter(l, l.type == 'HostNetwork').size() <= 1
          status:
            description: What the operator found and does.
            properties:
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
                    description: "What an acknowledged message survives: `Strict`, `Standard` or `Fast`."
                    maxLength: 1024
                    type: string
                  groupStatuses:
                    default: []
                    description: Each group.
                    items:
                      description: A broker group.
                      properties:
                        drain:
                          description: How far its drain is.
                          properties:
                            phase:
                              default: ""
                              description: "`Requested`, `WriteDisabled`, `Draining`, `Removing` or `Done`."
                              maxLength: 1024
                              type: string
                            remainingMessages:
                              default: 0
                              description: Messages that consumers have not read.
                              format: int64
                              type: integer
                            startedAt:
                              description: Since when, RFC 3339.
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
                          description: Ordinals of the members that are known to be in sync.
                          items:
                            format: int32
                            type: integer
                          maxItems: 5
                          type: array
                        index:
                          description: Its number.
                          format: int32
                          type: integer
                        master:
                          description: The pod of its master.
                          maxLength: 1024
                          type: string
                        members:
                          default: []
                          description: Each member.
                          items:
                            description: A member of a broker group.
                            properties:
                              address:
                                description: Where clients reach it.
                                maxLength: 1024
                                type: string
                              brokerId:
                                description: Its broker id.
                                format: int64
                                type: integer
                              configHash:
                                description: The settings it runs with.
                                maxLength: 1024
                                type: string
                              diskUsedPercent:
                                description: Use of its disk in percent.
                                format: int32
                                type: integer
                              lagBytes:
                                description: Bytes of the master's log that it does not have; only the magnitude.
                                format: int64
                                type: integer
                              message:
                                description: Why it is not, or what needs a person though it is.
                                maxLength: 1024
                                type: string
                              ordinal:
                                description: Its place in the group.
                                format: int32
                                type: integer
                              pod:
                                default: ""
                                description: Its pod.
                                maxLength: 1024
                                type: string
                              ready:
                                default: false
                                description: Whether it is ready.
                                type: boolean
                              role:
                                description: "`master` or `slave`."
                                maxLength: 1024
                                type: string
                              storeId:
                                description: The identity of the store it must have; its own as long as none is recorded.
                                maxLength: 1024
                                type: string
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
                          description: Its broker name.
                          maxLength: 1024
                          type: string
                        state:
                          default: ""
                          description: "`Joining`, `Active`, `Draining`, `Removing` or `Fenced`."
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
                    description: How many groups there are.
                    format: int32
                    type: integer
                  inSyncMembers:
                    default: 0
                    description: "How many of them are known to be in sync, masters included: one that does not answer is not."
                    format: int32
                    type: integer
                  members:
                    default: 0
                    description: How many members all groups have.
                    format: int32
                    type: integer
                  nextGroupIndex:
                    default: 0
                    description: The number of the next group; none is used twice.
                    format: int32
                    type: integer
                  readyGroups:
                    default: 0
                    description: Groups whose members are all ready.
                    format: int32
                    type: integer
                  selector:
                    description: The label selector of their pods.
                    maxLength: 1024
                    type: string
                  writableGroups:
                    default: 0
                    description: Groups that take messages.
                    format: int32
                    type: integer
                type: object
              certificates:
                default: []
                description: Certificates and when they end.
                items:
                  description: A certificate.
                  properties:
                    name:
                      default: ""
                      description: Its secret and its key there.
                      maxLength: 1024
                      type: string
                    notAfter:
                      default: ""
                      description: When it ends, RFC 3339.
                      maxLength: 1024
                      type: string
                  type: object
                maxItems: 64
                type: array
              conditions:
                default: []
                description: What holds; the message of each names the next action.
                items:
                  description: Something that holds or does not, as Kubernetes has it.
                  properties:
                    lastTransitionTime:
                      description: Since when, RFC 3339.
                      maxLength: 64
                      type: string
                    message:
                      description: Why, in words, and what to do.
                      maxLength: 1024
                      type: string
                    observedGeneration:
                      description: The generation of the spec it is about.
                      format: int64
                      type: integer
                    reason:
                      description: Why, in one word.
                      maxLength: 63
                      minLength: 1
                      type: string
                    status:
                      description: "`True`, `False` or `Unknown`."
                      maxLength: 7
                      pattern: ^(True|False|Unknown)$
                      type: string
                    type:
                      description: What.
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
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              console:
                description: The console, if enabled.
                properties:
                  ready:
                    default: 0
                    description: How many are ready.
                    format: int32
                    type: integer
                  replicas:
                    default: 0
                    description: How many there should be.
                    format: int32
                    type: integer
                type: object
              controllers:
                description: The controllers, in mode `Controller`.
                properties:
                  identity:
                    description: The identity of their Raft group.
                    maxLength: 1024
                    type: string
                  initialized:
                    default: false
                    description: "Whether that group has begun: empty controllers have lost their state from then on."
                    type: boolean
                  leader:
                    description: The pod that leads them.
                    maxLength: 1024
                    type: string
                  members:
                    default: []
                    description: Each of them.
                    items:
                      description: A controller.
                      properties:
                        lastContact:
                          description: "Not reported: it would change with every heartbeat. See `role`."
                          maxLength: 1024
                          type: string
                        nodeId:
                          default: ""
                          description: Its identity in the Raft group.
                          maxLength: 1024
                          type: string
                        pod:
                          default: ""
                          description: Its pod.
                          maxLength: 1024
                          type: string
                        ready:
                          default: false
                          description: Whether it is ready.
                          type: boolean
                        role:
                          default: ""
                          description: "`leader`, `follower`, `learner`, `empty`, or `unknown` while it does not answer."
                          maxLength: 1024
                          type: string
                      type: object
                    maxItems: 5
                    type: array
                  ready:
                    default: 0
                    description: How many of them are ready.
                    format: int32
                    type: integer
                  replicas:
                    default: 0
                    description: How many there are.
                    format: int32
                    type: integer
                  term:
                    description: "Not reported: the metric `gantry_controller_raft_term` has their term."
                    format: int64
                    type: integer
                type: object
              endpoints:
                default:
                  byListener: {}
                description: Where clients connect.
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
                    description: Name servers by address, joined by `;`.
                    maxLength: 1024
                    type: string
                  nameServers:
                    description: Name servers by name, joined by `;`.
                    maxLength: 1024
                    type: string
                  proxy:
                    description: The proxy.
                    maxLength: 1024
                    type: string
                type: object
              gateway:
                description: The gateways, if enabled.
                properties:
                  ready:
                    default: 0
                    description: How many are ready.
                    format: int32
                    type: integer
                  replicas:
                    default: 0
                    description: How many there should be.
                    format: int32
                    type: integer
                type: object
              lastFailover:
                description: The last change of a master, in mode `Controller`.
                properties:
                  at:
                    default: ""
                    description: When the master was missed, RFC 3339.
                    maxLength: 1024
                    type: string
                  cause:
                    default: ""
                    description: "`MasterEnded`, `MasterSilent`, `MasterUnfit`, `MasterIsolated`, `Switchover`, `Unclean` or `Rebuilt`."
                    maxLength: 1024
                    type: string
                  detected:
                    description: "Not reported: `elected` includes the time until it was noticed."
                    maxLength: 1024
                    type: string
                  elected:
                    default: ""
                    description: How long from then until another was elected, a duration.
                    maxLength: 1024
                    type: string
                  epoch:
                    default: 0
                    description: The epoch that began.
                    format: int64
                    type: integer
                  from:
                    default: ""
                    description: The pod that led.
                    maxLength: 1024
                    type: string
                  group:
                    default: 0
                    description: The group's number.
                    format: int32
                    type: integer
                  possibleLoss:
                    default: false
                    description: Whether the new master may lack acknowledged messages.
                    type: boolean
                  to:
                    default: ""
                    description: The pod that leads.
                    maxLength: 1024
                    type: string
                  writable:
                    default: ""
                    description: >-
                      How long from then until the group took messages again, a duration; empty until
                      it does.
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
                    description: When the master was missed, RFC 3339.
                    maxLength: 1024
                    type: string
                  cause:
                    default: ""
                    description: "`MasterEnded`, `MasterSilent`, `MasterUnfit`, `MasterIsolated`, `Switchover`, `Unclean` or `Rebuilt`."
                    maxLength: 1024
                    type: string
                  detected:
                    description: "Not reported: `elected` includes the time until it was noticed."
                    maxLength: 1024
                    type: string
                  elected:
                    default: ""
                    description: How long from then until another was elected, a duration.
                    maxLength: 1024
                    type: string
                  epoch:
                    default: 0
                    description: The epoch that began.
                    format: int64
                    type: integer
                  from:
                    default: ""
                    description: The pod that led.
                    maxLength: 1024
                    type: string
                  group:
                    default: 0
                    description: The group's number.
                    format: int32
                    type: integer
                  possibleLoss:
                    default: false
                    description: Whether the new master may lack acknowledged messages.
                    type: boolean
                  to:
                    default: ""
                    description: The pod that leads.
                    maxLength: 1024
                    type: string
                  writable:
                    default: ""
                    description: >-
                      How long from then until the group took messages again, a duration; empty until
                      it does.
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
                    description: How many of them are ready.
                    format: int32
                    type: integer
                  replicas:
                    default: 0
                    description: How many there are.
                    format: int32
                    type: integer
                type: object
              observedGeneration:
                description: The generation of the spec that all else here is about.
                format: int64
                type: integer
              operator:
                default:
                  version: ""
                description: The operator that wrote this.
                properties:
                  version:
                    default: ""
                    description: Its version.
                    maxLength: 1024
                    type: string
                type: object
              proxy:
                description: The proxies, if enabled.
                properties:
                  ready:
                    default: 0
                    description: How many are ready.
                    format: int32
                    type: integer
                  replicas:
                    default: 0
                    description: How many there should be.
                    format: int32
                    type: integer
                type: object
              rollout:
                description: The restart in progress.
                properties:
                  current:
                    description: The member at work.
                    maxLength: 1024
                    type: string
                  done:
                    default: 0
                    description: Members that are done.
                    format: int32
                    type: integer
                  id:
                    default: ""
                    description: Which.
                    maxLength: 1024
                    type: string
                  reason:
                    default: ""
                    description: Why.
                    maxLength: 1024
                    type: string
                  total:
                    default: 0
                    description: Members in all.
                    format: int32
                    type: integer
                  waitingFor:
                    description: What it waits for.
                    maxLength: 1024
                    type: string
                type: object
              storage:
                default:
                  lost: []
                  resizing: []
                description: Volumes that change or are gone.
                properties:
                  lost:
                    default: []
                    description: Volumes that are gone.
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 64
                    type: array
                  resizing:
                    default: []
                    description: Volumes that grow.
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 64
                    type: array
                type: object
              targetVersion:
                description: The version that members are being brought to.
                maxLength: 1024
                type: string
              version:
                description: The version that all members run.
                maxLength: 1024
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: >-
            metadata.name must start with a lower-case letter, go on with lower-case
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
