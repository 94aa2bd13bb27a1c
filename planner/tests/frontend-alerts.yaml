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
    - labels: ALERTS{alertname="GantryProxyRequestsFail",alertstate="firing",pod="mq-proxy-6d4f-aaaaa",severity="warning"}
      value: 1
  - expr: ALERTS{alertstate="firing",alertname=~".*Proxy.*"}
    eval_time: 40m
    exp_samples:
    - labels: ALERTS{alertname="GantryNoProxy",alertstate="firing",severity="critical"}
      value: 1
