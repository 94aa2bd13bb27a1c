# Cases for `promtool test rules`. charts/check-alerts renders rules.yaml.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: a stopped cluster raises no alert
  interval: 1m
  input_series:
  - series: gantry_operator_condition{namespace="gantry-system",pod="gantry-operator-0",type="Ready",status="True"}
    values: 1+0x40
  - series: gantry_operator_condition{namespace="gantry-system",pod="gantry-operator-0",type="Available",status="False"}
    values: 1+0x40
  - series: gantry_operator_condition{namespace="gantry-system",pod="gantry-operator-0",type="Stopped",status="True"}
    values: 1+0x40
  promql_expr_test:
  - expr: count by (alertname) (ALERTS{alertname=~"GantryClusterNot.*",alertstate="firing"})
    eval_time: 35m
    exp_samples: []
- name: a paused cluster is reported, because nothing repairs it
  interval: 1m
  input_series:
  - series: gantry_operator_condition{namespace="gantry-system",pod="gantry-operator-0",type="Ready",status="True"}
    values: 1+0x40
  - series: gantry_operator_condition{namespace="gantry-system",pod="gantry-operator-0",type="Available",status="True"}
    values: 1+0x40
  - series: gantry_operator_condition{namespace="gantry-system",pod="gantry-operator-0",type="Paused",status="True"}
    values: 1+0x40
  promql_expr_test:
  - expr: count by (alertname) (ALERTS{alertname=~"GantryClusterNot.*",alertstate="firing"})
    eval_time: 35m
    exp_samples: [{ labels: '{alertname="GantryClusterNotReady"}', value: 1 }]
- name: a cluster that fails is reported
  interval: 1m
  input_series:
  - series: gantry_operator_condition{namespace="gantry-system",pod="gantry-operator-0",type="Ready",status="True"}
    values: 1+0x40
  - series: gantry_operator_condition{namespace="gantry-system",pod="gantry-operator-0",type="Available",status="False"}
    values: 1+0x40
  promql_expr_test:
  - expr: count by (alertname) (ALERTS{alertname=~"GantryClusterNot.*",alertstate="firing"})
    eval_time: 35m
    exp_samples: [{ labels: '{alertname="GantryClusterNotAvailable"}', value: 1 }]
