# Generated from crates/manifest/src/documents by `make generate`; a test fails when it is stale.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: rocketmqtopics.gantry.rs
spec:
  group: gantry.rs
  names:
    categories:
    - gantry
    kind: RocketMQTopic
    plural: rocketmqtopics
    shortNames:
    - rkt
    singular: rocketmqtopic
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.clusterRef.name
      name: CLUSTER
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: READY
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: STATUS
      type: string
    - jsonPath: .spec.writeQueues
      name: QUEUES
      type: integer
    - jsonPath: .status.ordered
      name: ORDERED
      type: boolean
    - jsonPath: .metadata.creationTimestamp
      name: AGE
      type: date
    name: v1
    schema:
      openAPIV3Schema:
        description: A topic.
        properties:
          spec:
            description: A topic.
            properties:
              clusterRef:
                description: The cluster. Immutable.
                properties:
                  name:
                    description: The name of the cluster.
                    maxLength: 36
                    minLength: 1
                    type: string
                  namespace:
                    description: "The namespace of the cluster, whose `spec.allowedNamespaces` must select the custom resource's namespace. Default: the custom resource's namespace."
                    maxLength: 63
                    minLength: 1
                    type: string
                required:
                - name
                type: object
              force:
                default: false
                description: Removes queues, or the topic, even if messages in them are unread.
                type: boolean
              management:
                default: Managed
                description: "`Managed` changes the brokers to match the custom resource; `Observe` only reports differences."
                enum:
                - Managed
                - Observe
                type: string
              messageType:
                default: Normal
                description: The attribute `message.type`. Immutable.
                enum:
                - Normal
                - FIFO
                - Delay
                - Transaction
                - Priority
                - Lite
                - Mixed
                type: string
              ordered:
                description: "Whether the topic has a fixed queue list, which keeps the order of each key through scaling and outages. Default: it gets one if its type is `FIFO` or `Lite`, when clients use it in order, and between its first message and its first consumer group."
                type: boolean
              permission:
                default: ReadWrite
                description: The operations that clients may perform.
                enum:
                - ReadWrite
                - Read
                - Write
                type: string
              placement:
                default:
                  groups: []
                  type: All
                description: The broker groups that store the topic's messages.
                properties:
                  groups:
                    default: []
                    description: Indexes of broker groups, with type `Groups`.
                    items:
                      format: int32
                      maximum: 65535
                      minimum: 0
                      type: integer
                    maxItems: 64
                    type: array
                  spread:
                    description: >-
                      Moves a share of an ordered topic's keys to every new broker group. Other
                      topics use new broker groups anyway.
                    type: boolean
                  type:
                    default: All
                    description: Every broker group, or those in `groups`.
                    enum:
                    - All
                    - Groups
                    type: string
                type: object
              readQueues:
                default: 8
                description: >-
                  Queues that consumers read, on each broker group. Surplus queues are drained
                  before they are removed.
                format: int32
                maximum: 1024
                minimum: 1
                type: integer
              reclaimPolicy:
                default: Retain
                description: Whether deleting the custom resource also deletes what it declares.
                enum:
                - Retain
                - Delete
                type: string
              retention:
                description: "How long consumers can read the topic's messages, a duration of whole hours or days. Unread ones expire too. Messages are always kept for `fileReservedTime`, and more needs an archive. Default: the cluster's `archive.retention`."
                maxLength: 32
                pattern: ^([0-9]+(ms|s|m|h|d))+$
                type: string
              topicName:
                description: "The name in RocketMQ. Default: `metadata.name`. Immutable."
                maxLength: 127
                minLength: 1
                pattern: ^[|a-zA-Z0-9_-][%|a-zA-Z0-9_-]*$
                type: string
              writeQueues:
                default: 8
                description: Queues that producers write to, on each broker group; at most `readQueues`.
                format: int32
                maximum: 1024
                minimum: 1
                type: integer
            required:
            - clusterRef
            type: object
            x-kubernetes-validations:
            - message: clusterRef cannot change; create another custom resource
              rule: "has(self.clusterRef) ? has(oldSelf.clusterRef) && self.clusterRef == oldSelf.clusterRef : !has(oldSelf.clusterRef)"
            - message: topicName cannot change; create another custom resource
              rule: "has(self.topicName) ? has(oldSelf.topicName) && self.topicName == oldSelf.topicName : !has(oldSelf.topicName)"
            - message: messageType cannot change; create another custom resource
              rule: "has(self.messageType) ? has(oldSelf.messageType) && self.messageType == oldSelf.messageType : !has(oldSelf.messageType)"
            - message: >-
                writeQueues must not exceed readQueues, or messages go to queues that no
                consumer reads
              rule: self.writeQueues <= self.readQueues
            - message: placement.groups is required with type Groups, and not allowed with type All
              rule: (self.placement.type == 'Groups') == (size(self.placement.groups) > 0)
          status:
            default:
              observedGeneration: -1
            description: How the brokers compare with the custom resource.
            properties:
              conditions:
                description: The `Ready` condition.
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
                  - type
                  - status
                  - reason
                  - message
                  - lastTransitionTime
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              drainingSince:
                description: When writes to a topic's surplus queues were stopped, RFC 3339.
                maxLength: 1024
                type: string
              drift:
                description: >-
                  With `Observe`, the differences from the brokers; with `Managed`, the last
                  changes made outside the custom resource, which were reverted.
                items:
                  maxLength: 1024
                  type: string
                maxItems: 64
                type: array
              groups:
                description: A topic's queues on each broker group.
                items:
                  description: A topic on one broker group.
                  properties:
                    index:
                      description: The index of the broker group.
                      format: int64
                      type: integer
                    readQueues:
                      description: Queues that consumers read.
                      format: int32
                      type: integer
                    writeQueues:
                      description: Queues that producers write to.
                      format: int32
                      type: integer
                  required:
                  - index
                  - readQueues
                  - writeQueues
                  type: object
                maxItems: 1024
                type: array
              lastRotation:
                description: When a user's password was last set, RFC 3339.
                maxLength: 1024
                type: string
              observedGeneration:
                default: -1
                description: >-
                  The generation of the spec that this status describes; -1 until the operator
                  has seen the custom resource.
                format: int64
                type: integer
              ordered:
                description: Whether a topic is ordered, also if the spec does not say so.
                type: boolean
              secretName:
                description: The Secret with a user's name, password and addresses.
                maxLength: 1024
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
  - additionalPrinterColumns:
    - jsonPath: .spec.clusterRef.name
      name: CLUSTER
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: READY
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: STATUS
      type: string
    - jsonPath: .spec.writeQueues
      name: QUEUES
      type: integer
    - jsonPath: .status.ordered
      name: ORDERED
      type: boolean
    - jsonPath: .metadata.creationTimestamp
      name: AGE
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        properties:
          spec:
            properties:
              clusterRef:
                properties:
                  name:
                    maxLength: 36
                    minLength: 1
                    type: string
                  namespace:
                    maxLength: 63
                    minLength: 1
                    type: string
                required:
                - name
                type: object
              force:
                default: false
                type: boolean
              management:
                default: Managed
                enum:
                - Managed
                - Observe
                type: string
              messageType:
                default: Normal
                enum:
                - Normal
                - FIFO
                - Delay
                - Transaction
                - Priority
                - Lite
                - Mixed
                type: string
              ordered:
                type: boolean
              permission:
                default: ReadWrite
                enum:
                - ReadWrite
                - Read
                - Write
                type: string
              placement:
                default:
                  groups: []
                  type: All
                properties:
                  groups:
                    default: []
                    items:
                      format: int32
                      maximum: 65535
                      minimum: 0
                      type: integer
                    maxItems: 64
                    type: array
                  spread:
                    type: boolean
                  type:
                    default: All
                    enum:
                    - All
                    - Groups
                    type: string
                type: object
              readQueues:
                default: 8
                format: int32
                maximum: 1024
                minimum: 1
                type: integer
              reclaimPolicy:
                default: Retain
                enum:
                - Retain
                - Delete
                type: string
              retention:
                maxLength: 32
                pattern: ^([0-9]+(ms|s|m|h|d))+$
                type: string
              topicName:
                maxLength: 127
                minLength: 1
                pattern: ^[|a-zA-Z0-9_-][%|a-zA-Z0-9_-]*$
                type: string
              writeQueues:
                default: 8
                format: int32
                maximum: 1024
                minimum: 1
                type: integer
            required:
            - clusterRef
            type: object
            x-kubernetes-validations:
            - message: clusterRef cannot change; create another custom resource
              rule: "has(self.clusterRef) ? has(oldSelf.clusterRef) && self.clusterRef == oldSelf.clusterRef : !has(oldSelf.clusterRef)"
            - message: topicName cannot change; create another custom resource
              rule: "has(self.topicName) ? has(oldSelf.topicName) && self.topicName == oldSelf.topicName : !has(oldSelf.topicName)"
            - message: messageType cannot change; create another custom resource
              rule: "has(self.messageType) ? has(oldSelf.messageType) && self.messageType == oldSelf.messageType : !has(oldSelf.messageType)"
            - message: >-
                writeQueues must not exceed readQueues, or messages go to queues that no
                consumer reads
              rule: self.writeQueues <= self.readQueues
            - message: placement.groups is required with type Groups, and not allowed with type All
              rule: (self.placement.type == 'Groups') == (size(self.placement.groups) > 0)
          status:
            default:
              observedGeneration: -1
            properties:
              conditions:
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
                  - type
                  - status
                  - reason
                  - message
                  - lastTransitionTime
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              drainingSince:
                maxLength: 1024
                type: string
              drift:
                items:
                  maxLength: 1024
                  type: string
                maxItems: 64
                type: array
              groups:
                items:
                  properties:
                    index:
                      format: int64
                      type: integer
                    readQueues:
                      format: int32
                      type: integer
                    writeQueues:
                      format: int32
                      type: integer
                  required:
                  - index
                  - readQueues
                  - writeQueues
                  type: object
                maxItems: 1024
                type: array
              lastRotation:
                maxLength: 1024
                type: string
              observedGeneration:
                default: -1
                format: int64
                type: integer
              ordered:
                type: boolean
              secretName:
                maxLength: 1024
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: false
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: rocketmqconsumergroups.gantry.rs
spec:
  group: gantry.rs
  names:
    categories:
    - gantry
    kind: RocketMQConsumerGroup
    plural: rocketmqconsumergroups
    shortNames:
    - rkg
    singular: rocketmqconsumergroup
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.clusterRef.name
      name: CLUSTER
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: READY
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: STATUS
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: AGE
      type: date
    name: v1
    schema:
      openAPIV3Schema:
        description: A consumer group.
        properties:
          spec:
            description: A consumer group.
            properties:
              broadcast:
                default: true
                description: Whether consumers may use broadcasting.
                type: boolean
              clusterRef:
                description: The cluster. Immutable.
                properties:
                  name:
                    description: The name of the cluster.
                    maxLength: 36
                    minLength: 1
                    type: string
                  namespace:
                    description: "The namespace of the cluster, whose `spec.allowedNamespaces` must select the custom resource's namespace. Default: the custom resource's namespace."
                    maxLength: 63
                    minLength: 1
                    type: string
                required:
                - name
                type: object
              consumeMode:
                default: Concurrent
                description: Whether gRPC consumers read every topic in order, not only `FIFO` topics.
                enum:
                - Concurrent
                - Orderly
                type: string
              enabled:
                default: true
                description: Whether the consumer group may consume.
                type: boolean
              groupName:
                description: "The name in RocketMQ. Default: `metadata.name`. Immutable."
                maxLength: 255
                minLength: 1
                pattern: ^[|a-zA-Z0-9_-][%|a-zA-Z0-9_-]*$
                type: string
              management:
                default: Managed
                description: "`Managed` changes the brokers to match the custom resource; `Observe` only reports differences."
                enum:
                - Managed
                - Observe
                type: string
              reclaimPolicy:
                default: Retain
                description: Whether deleting the custom resource also deletes what it declares.
                enum:
                - Retain
                - Delete
                type: string
              retry:
                default:
                  maxTimes: 16
                  policy: Fixed
                description: Redelivery of messages that failed.
                properties:
                  maxTimes:
                    default: 16
                    description: >-
                      Retries before a message moves to the dead-letter queue, unless the client sets
                      its own limit.
                    format: int32
                    maximum: 1000000
                    minimum: 0
                    type: integer
                  policy:
                    default: Fixed
                    description: "The backoff of gRPC consumers: RocketMQ's fixed table of delays, or doubling."
                    enum:
                    - Fixed
                    - Exponential
                    type: string
                type: object
            required:
            - clusterRef
            type: object
            x-kubernetes-validations:
            - message: clusterRef cannot change; create another custom resource
              rule: "has(self.clusterRef) ? has(oldSelf.clusterRef) && self.clusterRef == oldSelf.clusterRef : !has(oldSelf.clusterRef)"
            - message: groupName cannot change; create another custom resource
              rule: "has(self.groupName) ? has(oldSelf.groupName) && self.groupName == oldSelf.groupName : !has(oldSelf.groupName)"
          status:
            default:
              observedGeneration: -1
            description: How the brokers compare with the custom resource.
            properties:
              conditions:
                description: The `Ready` condition.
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
                  - type
                  - status
                  - reason
                  - message
                  - lastTransitionTime
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              drainingSince:
                description: When writes to a topic's surplus queues were stopped, RFC 3339.
                maxLength: 1024
                type: string
              drift:
                description: >-
                  With `Observe`, the differences from the brokers; with `Managed`, the last
                  changes made outside the custom resource, which were reverted.
                items:
                  maxLength: 1024
                  type: string
                maxItems: 64
                type: array
              groups:
                description: A topic's queues on each broker group.
                items:
                  description: A topic on one broker group.
                  properties:
                    index:
                      description: The index of the broker group.
                      format: int64
                      type: integer
                    readQueues:
                      description: Queues that consumers read.
                      format: int32
                      type: integer
                    writeQueues:
                      description: Queues that producers write to.
                      format: int32
                      type: integer
                  required:
                  - index
                  - readQueues
                  - writeQueues
                  type: object
                maxItems: 1024
                type: array
              lastRotation:
                description: When a user's password was last set, RFC 3339.
                maxLength: 1024
                type: string
              observedGeneration:
                default: -1
                description: >-
                  The generation of the spec that this status describes; -1 until the operator
                  has seen the custom resource.
                format: int64
                type: integer
              ordered:
                description: Whether a topic is ordered, also if the spec does not say so.
                type: boolean
              secretName:
                description: The Secret with a user's name, password and addresses.
                maxLength: 1024
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
  - additionalPrinterColumns:
    - jsonPath: .spec.clusterRef.name
      name: CLUSTER
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: READY
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: STATUS
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: AGE
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        properties:
          spec:
            properties:
              broadcast:
                default: true
                type: boolean
              clusterRef:
                properties:
                  name:
                    maxLength: 36
                    minLength: 1
                    type: string
                  namespace:
                    maxLength: 63
                    minLength: 1
                    type: string
                required:
                - name
                type: object
              consumeMode:
                default: Concurrent
                enum:
                - Concurrent
                - Orderly
                type: string
              enabled:
                default: true
                type: boolean
              groupName:
                maxLength: 255
                minLength: 1
                pattern: ^[|a-zA-Z0-9_-][%|a-zA-Z0-9_-]*$
                type: string
              management:
                default: Managed
                enum:
                - Managed
                - Observe
                type: string
              reclaimPolicy:
                default: Retain
                enum:
                - Retain
                - Delete
                type: string
              retry:
                default:
                  maxTimes: 16
                  policy: Fixed
                properties:
                  maxTimes:
                    default: 16
                    format: int32
                    maximum: 1000000
                    minimum: 0
                    type: integer
                  policy:
                    default: Fixed
                    enum:
                    - Fixed
                    - Exponential
                    type: string
                type: object
            required:
            - clusterRef
            type: object
            x-kubernetes-validations:
            - message: clusterRef cannot change; create another custom resource
              rule: "has(self.clusterRef) ? has(oldSelf.clusterRef) && self.clusterRef == oldSelf.clusterRef : !has(oldSelf.clusterRef)"
            - message: groupName cannot change; create another custom resource
              rule: "has(self.groupName) ? has(oldSelf.groupName) && self.groupName == oldSelf.groupName : !has(oldSelf.groupName)"
          status:
            default:
              observedGeneration: -1
            properties:
              conditions:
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
                  - type
                  - status
                  - reason
                  - message
                  - lastTransitionTime
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              drainingSince:
                maxLength: 1024
                type: string
              drift:
                items:
                  maxLength: 1024
                  type: string
                maxItems: 64
                type: array
              groups:
                items:
                  properties:
                    index:
                      format: int64
                      type: integer
                    readQueues:
                      format: int32
                      type: integer
                    writeQueues:
                      format: int32
                      type: integer
                  required:
                  - index
                  - readQueues
                  - writeQueues
                  type: object
                maxItems: 1024
                type: array
              lastRotation:
                maxLength: 1024
                type: string
              observedGeneration:
                default: -1
                format: int64
                type: integer
              ordered:
                type: boolean
              secretName:
                maxLength: 1024
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: false
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: rocketmqusers.gantry.rs
spec:
  group: gantry.rs
  names:
    categories:
    - gantry
    kind: RocketMQUser
    plural: rocketmqusers
    shortNames:
    - rku
    singular: rocketmquser
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.clusterRef.name
      name: CLUSTER
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: READY
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: STATUS
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: AGE
      type: date
    name: v1
    schema:
      openAPIV3Schema:
        description: A user and its permissions.
        properties:
          spec:
            description: A user and its permissions.
            properties:
              clusterRef:
                description: The cluster. Immutable.
                properties:
                  name:
                    description: The name of the cluster.
                    maxLength: 36
                    minLength: 1
                    type: string
                  namespace:
                    description: "The namespace of the cluster, whose `spec.allowedNamespaces` must select the custom resource's namespace. Default: the custom resource's namespace."
                    maxLength: 63
                    minLength: 1
                    type: string
                required:
                - name
                type: object
              management:
                default: Managed
                description: "`Managed` changes the brokers to match the custom resource; `Observe` only reports differences."
                enum:
                - Managed
                - Observe
                type: string
              password:
                default:
                  overlap: 1h
                description: "Where the password comes from. Default: generated."
                properties:
                  generate:
                    description: How passwords are generated.
                    properties:
                      length:
                        default: 32
                        description: The number of letters and digits in the next password.
                        format: int32
                        maximum: 128
                        minimum: 16
                        type: integer
                      rotateEvery:
                        description: "How often the password is replaced: at least `1m`, and at least `overlap`. Default: never."
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                    type: object
                  overlap:
                    default: 1h
                    description: How long the previous password stays valid after a change.
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h|d))+$
                    type: string
                  secretRef:
                    description: A Secret in the custom resource's namespace; excludes `generate`.
                    properties:
                      key:
                        default: password
                        description: The key.
                        maxLength: 253
                        minLength: 1
                        type: string
                      name:
                        description: The Secret.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                type: object
              policies:
                default: []
                description: The complete list of the user's permissions; any others are removed.
                items:
                  description: Allows or denies actions on a resource.
                  properties:
                    actions:
                      description: At least one action.
                      items:
                        description: An action on a resource.
                        enum:
                        - All
                        - Pub
                        - Sub
                        - Create
                        - Update
                        - Delete
                        - Get
                        - List
                        type: string
                      maxItems: 8
                      minItems: 1
                      type: array
                    effect:
                      default: Allow
                      description: Whether the actions are allowed or denied.
                      enum:
                      - Allow
                      - Deny
                      type: string
                    resource:
                      description: "`Topic:`, `Group:` or `Cluster:` followed by a name, a prefix with `*`, or `*`; `Mqtt:` followed by a topic filter, whose levels may be `{user}` or `{clientId}`; or `*` alone."
                      maxLength: 300
                      minLength: 1
                      type: string
                    sourceIPs:
                      default: []
                      description: Addresses or CIDR ranges that requests must come from; any if empty.
                      items:
                        maxLength: 1024
                        type: string
                      maxItems: 64
                      type: array
                    type:
                      default: Custom
                      description: A `Default` policy applies only if no `Custom` one matches.
                      enum:
                      - Custom
                      - Default
                      type: string
                  required:
                  - resource
                  - actions
                  type: object
                maxItems: 1024
                type: array
              quotas:
                description: >-
                  What the user may use of each broker, proxy and gateway. For a normal user, an
                  omitted quota is the one in the cluster's `spec.acl.quotas`.
                properties:
                  connections:
                    description: Open connections; 0 means unlimited.
                    format: int32
                    maximum: 1000000000
                    minimum: 0
                    type: integer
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
              reclaimPolicy:
                default: Retain
                description: Whether deleting the custom resource also deletes what it declares.
                enum:
                - Retain
                - Delete
                type: string
              state:
                default: Enabled
                description: Requests of a disabled user are rejected.
                enum:
                - Enabled
                - Disabled
                type: string
              type:
                default: Normal
                description: A super user may do everything, regardless of its policies.
                enum:
                - Normal
                - Super
                type: string
              userName:
                description: "The name in RocketMQ, which clients call the access key. Default: `metadata.name`. Immutable."
                maxLength: 127
                minLength: 1
                type: string
            required:
            - clusterRef
            type: object
            x-kubernetes-validations:
            - message: clusterRef cannot change; create another custom resource
              rule: "has(self.clusterRef) ? has(oldSelf.clusterRef) && self.clusterRef == oldSelf.clusterRef : !has(oldSelf.clusterRef)"
            - message: userName cannot change; create another custom resource
              rule: "has(self.userName) ? has(oldSelf.userName) && self.userName == oldSelf.userName : !has(oldSelf.userName)"
            - message: password takes either secretRef or generate
              rule: "!has(self.password.secretRef) || !has(self.password.generate)"
          status:
            default:
              observedGeneration: -1
            description: How the brokers compare with the custom resource.
            properties:
              conditions:
                description: The `Ready` condition.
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
                  - type
                  - status
                  - reason
                  - message
                  - lastTransitionTime
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              drainingSince:
                description: When writes to a topic's surplus queues were stopped, RFC 3339.
                maxLength: 1024
                type: string
              drift:
                description: >-
                  With `Observe`, the differences from the brokers; with `Managed`, the last
                  changes made outside the custom resource, which were reverted.
                items:
                  maxLength: 1024
                  type: string
                maxItems: 64
                type: array
              groups:
                description: A topic's queues on each broker group.
                items:
                  description: A topic on one broker group.
                  properties:
                    index:
                      description: The index of the broker group.
                      format: int64
                      type: integer
                    readQueues:
                      description: Queues that consumers read.
                      format: int32
                      type: integer
                    writeQueues:
                      description: Queues that producers write to.
                      format: int32
                      type: integer
                  required:
                  - index
                  - readQueues
                  - writeQueues
                  type: object
                maxItems: 1024
                type: array
              lastRotation:
                description: When a user's password was last set, RFC 3339.
                maxLength: 1024
                type: string
              observedGeneration:
                default: -1
                description: >-
                  The generation of the spec that this status describes; -1 until the operator
                  has seen the custom resource.
                format: int64
                type: integer
              ordered:
                description: Whether a topic is ordered, also if the spec does not say so.
                type: boolean
              secretName:
                description: The Secret with a user's name, password and addresses.
                maxLength: 1024
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
  - additionalPrinterColumns:
    - jsonPath: .spec.clusterRef.name
      name: CLUSTER
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: READY
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: STATUS
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: AGE
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        properties:
          spec:
            properties:
              clusterRef:
                properties:
                  name:
                    maxLength: 36
                    minLength: 1
                    type: string
                  namespace:
                    maxLength: 63
                    minLength: 1
                    type: string
                required:
                - name
                type: object
              management:
                default: Managed
                enum:
                - Managed
                - Observe
                type: string
              password:
                default:
                  overlap: 1h
                properties:
                  generate:
                    properties:
                      length:
                        default: 32
                        format: int32
                        maximum: 128
                        minimum: 16
                        type: integer
                      rotateEvery:
                        maxLength: 32
                        pattern: ^([0-9]+(ms|s|m|h|d))+$
                        type: string
                    type: object
                  overlap:
                    default: 1h
                    maxLength: 32
                    pattern: ^([0-9]+(ms|s|m|h|d))+$
                    type: string
                  secretRef:
                    properties:
                      key:
                        default: password
                        maxLength: 253
                        minLength: 1
                        type: string
                      name:
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                type: object
              policies:
                default: []
                items:
                  properties:
                    actions:
                      items:
                        enum:
                        - All
                        - Pub
                        - Sub
                        - Create
                        - Update
                        - Delete
                        - Get
                        - List
                        type: string
                      maxItems: 8
                      minItems: 1
                      type: array
                    effect:
                      default: Allow
                      enum:
                      - Allow
                      - Deny
                      type: string
                    resource:
                      maxLength: 300
                      minLength: 1
                      type: string
                    sourceIPs:
                      default: []
                      items:
                        maxLength: 1024
                        type: string
                      maxItems: 64
                      type: array
                    type:
                      default: Custom
                      enum:
                      - Custom
                      - Default
                      type: string
                  required:
                  - resource
                  - actions
                  type: object
                maxItems: 1024
                type: array
              quotas:
                properties:
                  connections:
                    format: int32
                    maximum: 1000000000
                    minimum: 0
                    type: integer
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
              reclaimPolicy:
                default: Retain
                enum:
                - Retain
                - Delete
                type: string
              state:
                default: Enabled
                enum:
                - Enabled
                - Disabled
                type: string
              type:
                default: Normal
                enum:
                - Normal
                - Super
                type: string
              userName:
                maxLength: 127
                minLength: 1
                type: string
            required:
            - clusterRef
            type: object
            x-kubernetes-validations:
            - message: clusterRef cannot change; create another custom resource
              rule: "has(self.clusterRef) ? has(oldSelf.clusterRef) && self.clusterRef == oldSelf.clusterRef : !has(oldSelf.clusterRef)"
            - message: userName cannot change; create another custom resource
              rule: "has(self.userName) ? has(oldSelf.userName) && self.userName == oldSelf.userName : !has(oldSelf.userName)"
            - message: password takes either secretRef or generate
              rule: "!has(self.password.secretRef) || !has(self.password.generate)"
          status:
            default:
              observedGeneration: -1
            properties:
              conditions:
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
                  - type
                  - status
                  - reason
                  - message
                  - lastTransitionTime
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              drainingSince:
                maxLength: 1024
                type: string
              drift:
                items:
                  maxLength: 1024
                  type: string
                maxItems: 64
                type: array
              groups:
                items:
                  properties:
                    index:
                      format: int64
                      type: integer
                    readQueues:
                      format: int32
                      type: integer
                    writeQueues:
                      format: int32
                      type: integer
                  required:
                  - index
                  - readQueues
                  - writeQueues
                  type: object
                maxItems: 1024
                type: array
              lastRotation:
                maxLength: 1024
                type: string
              observedGeneration:
                default: -1
                format: int64
                type: integer
              ordered:
                type: boolean
              secretName:
                maxLength: 1024
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: false
    subresources:
      status: {}
