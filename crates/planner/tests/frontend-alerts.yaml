# When the alerts about the proxies and gateways of manifests/stateless.yaml fire, for `promtool test rules`; golden.rs runs it.
rule_files: [alerts.json]
evaluation_interval: 1m
tests:
- name: server errors count and those of clients do not; proxies are missed when the last one is
  interval: 1m
  input_series:
  - series: gantry_proxy_requests_total{namespace="default",pod="mq-proxy-6d4f-aaaaa",code="20000"}
    values: 0+90x20
  - series: gantry_proxy_requests_total{namespace="default",pod="mq-proxy-6d4f-aaaaa",code="50400"}
    values: 0+10x20
  - series: gantry_proxy_requests_total{namespace="default",pod="mq-proxy-6d4f-bbbbb",code="40401"}
    values: 0+100x20
  - series: kube_pod_status_ready{namespace="default",pod="mq-proxy-6d4f-aaaaa",condition="true"}
    values: 1+0x20
  promql_expr_test:
  - expr: ALERTS{alertstate="firing",alertname=~".*Proxy.*"}
    eval_time: 15m
    exp_samples:
    - labels: ALERTS{alertname="GantryProxyRequestsFail",alertstate="firing",pod="mq-proxy-6d4f-aaaaa",namespace="default",rocketmq_cluster="mq",severity="warning"}
      value: 1
  - expr: ALERTS{alertstate="firing",alertname=~".*Proxy.*"}
    eval_time: 40m
    exp_samples:
    - labels: ALERTS{alertname="GantryNoProxy",alertstate="firing",namespace="default",rocketmq_cluster="mq",severity="critical"}
      value: 1
- name: failed sends are compared with stored messages only; gateways are missed when the last one is
  interval: 1m
  input_series:
  - series: gantry_gateway_send_failures_total{namespace="default",pod="mq-gateway-6d4f-aaaaa",protocol="mqtt"}
    values: 0+10x20
  - series: gantry_gateway_messages_total{namespace="default",pod="mq-gateway-6d4f-aaaaa",direction="in"}
    values: 0+90x20
  - series: gantry_gateway_messages_total{namespace="default",pod="mq-gateway-6d4f-aaaaa",direction="out"}
    values: 0+900x20
  - series: gantry_gateway_send_failures_total{namespace="default",pod="mq-gateway-6d4f-bbbbb",protocol="amqp"}
    values: 0+1x20
  - series: gantry_gateway_messages_total{namespace="default",pod="mq-gateway-6d4f-bbbbb",direction="in"}
    values: 0+99x20
  - series: gantry_gateway_connections_refused_total{namespace="default",pod="mq-gateway-6d4f-bbbbb",protocol="amqp"}
    values: 0+1x20
  - series: kube_pod_status_ready{namespace="default",pod="mq-gateway-6d4f-aaaaa",condition="true"}
    values: 1+0x20
  promql_expr_test:
  - expr: ALERTS{alertstate="firing",alertname=~".*Gateway.*"}
    eval_time: 15m
    exp_samples:
    - labels: ALERTS{alertname="GantryGatewaySendsFail",alertstate="firing",pod="mq-gateway-6d4f-aaaaa",namespace="default",rocketmq_cluster="mq",severity="warning"}
      value: 1
    - labels: ALERTS{alertname="GantryGatewayFull",alertstate="firing",pod="mq-gateway-6d4f-bbbbb",namespace="default",rocketmq_cluster="mq",severity="warning"}
      value: 1
  - expr: ALERTS{alertstate="firing",alertname=~".*Gateway.*"}
    eval_time: 40m
    exp_samples:
    - labels: ALERTS{alertname="GantryNoGateway",alertstate="firing",namespace="default",rocketmq_cluster="mq",severity="critical"}
      value: 1
- name: connected and offline MQTT sessions count together; the lowest limit of any gateway applies
  interval: 1m
  input_series:
  - series: gantry_mqtt_sessions{namespace="default",pod="mq-broker-0-0",state="connected"}
    values: 40+0x20
  - series: gantry_mqtt_sessions{namespace="default",pod="mq-broker-0-0",state="offline"}
    values: 35+0x20
  - series: gantry_mqtt_session_bytes{namespace="default",pod="mq-broker-0-0"}
    values: 800+0x20
  - series: gantry_mqtt_retained_bytes{namespace="default",pod="mq-broker-0-0"}
    values: 8000+0x20
  - series: gantry_gateway_mqtt_sessions_limit{namespace="default",pod="mq-gateway-6d4f-aaaaa"}
    values: 100+0x20
  - series: gantry_gateway_mqtt_sessions_limit{namespace="default",pod="mq-gateway-6d4f-bbbbb"}
    values: 1000+0x20
  - series: gantry_gateway_mqtt_session_bytes_limit{namespace="default",pod="mq-gateway-6d4f-aaaaa"}
    values: 1000+0x20
  - series: gantry_gateway_mqtt_retained_bytes_limit{namespace="default",pod="mq-gateway-6d4f-aaaaa"}
    values: 10000+0x20
  promql_expr_test:
  - expr: ALERTS{alertstate="firing",alertname=~".*Mqtt.*"}
    eval_time: 5m
    exp_samples: []
  - expr: ALERTS{alertstate="firing",alertname=~".*Mqtt.*"}
    eval_time: 15m
    exp_samples:
    - labels: ALERTS{alertname="GantryMqttSessionsNearLimit",alertstate="firing",namespace="default",rocketmq_cluster="mq",severity="warning"}
      value: 1
    - labels: ALERTS{alertname="GantryMqttSessionBytesNearLimit",alertstate="firing",namespace="default",rocketmq_cluster="mq",severity="warning"}
      value: 1
    - labels: ALERTS{alertname="GantryMqttRetainedNearLimit",alertstate="firing",namespace="default",rocketmq_cluster="mq",severity="warning"}
      value: 1
- name: a former master does not double the MQTT state, a limit of 0 is never near, and an expired lease is reported for 15 minutes
  interval: 1m
  input_series:
  - series: gantry_mqtt_session_bytes{namespace="default",pod="mq-broker-0-0"}
    values: 600+0x40
  - series: gantry_mqtt_session_bytes{namespace="default",pod="mq-broker-0-1"}
    values: 600+0x40
  - series: gantry_mqtt_retained_bytes{namespace="default",pod="mq-broker-0-0"}
    values: 5+0x40
  - series: gantry_gateway_mqtt_session_bytes_limit{namespace="default",pod="mq-gateway-6d4f-aaaaa"}
    values: 1000+0x40
  - series: gantry_gateway_mqtt_retained_bytes_limit{namespace="default",pod="mq-gateway-6d4f-aaaaa"}
    values: 0+0x40
  - series: gantry_mqtt_expired_leases_total{namespace="default",pod="mq-broker-0-0"}
    values: 0+0x11 1+0x28
  promql_expr_test:
  - expr: ALERTS{alertstate="firing",alertname=~".*Mqtt.*"}
    eval_time: 11m
    exp_samples: []
  - expr: ALERTS{alertstate="firing",alertname=~".*Mqtt.*"}
    eval_time: 15m
    exp_samples:
    - labels: ALERTS{alertname="GantryMqttLeaseExpired",alertstate="firing",namespace="default",rocketmq_cluster="mq",severity="warning"}
      value: 1
  - expr: ALERTS{alertstate="firing",alertname=~".*Mqtt.*"}
    eval_time: 30m
    exp_samples: []
