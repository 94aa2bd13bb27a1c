rocketmq:
  producer:
    access-key: shop
    secret-key: ${SHOP_PASSWORD}
    tls-enable: true
  consumer:
    access-key: shop
    secret-key: ${SHOP_PASSWORD}
