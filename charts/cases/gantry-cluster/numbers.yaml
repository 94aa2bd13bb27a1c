# Numbers need no quotes, as in a Deployment.
name: orders
spec:
  brokers:
    storage: { size: 1073741824 }
    resources: { requests: { cpu: 0.5 }, limits: { cpu: 1, memory: 1GiB } }
    config: { maxMessageSize: 4194304, defaultTopicQueueNums: 8 }
