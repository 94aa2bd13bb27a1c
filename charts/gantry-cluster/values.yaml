# The cluster's name: at most 36 lower-case letters, digits and dashes, starting with a letter. Default: the release name.
name: ""

# The spec of the RocketMQCluster. All its fields are supported. `version` defaults to the chart's appVersion.
spec:
  brokers:
    storage:
      size: 10Gi
