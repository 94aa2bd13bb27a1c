rocketmq:
  producer:
    tls-enable: true
