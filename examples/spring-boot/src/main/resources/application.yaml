rocketmq:
  name-server: ${ROCKETMQ_namesrvAddr:127.0.0.1:9876}
  producer:
    group: shop
    access-key: ${ROCKETMQ_username:}
    secret-key: ${ROCKETMQ_password:}
  consumer:
    access-key: ${ROCKETMQ_username:}
    secret-key: ${ROCKETMQ_password:}
