# Cases for `promtool test rules`. golden.rs records the query of deploy/autoscaling/keda.yaml as `lag`.
rule_files: [alerts.json]
evaluation_interval: 1m
tests:
- name: a failover neither lowers nor doubles the lag
  interval: 1m
  input_series:
  - series: gantry_broker_consumer_lag_messages{namespace="default",pod="orders-broker-0-0",broker="a",group="billing",topic="T"}
    values: 500 500 stale
  - series: gantry_broker_consumer_lag_messages{namespace="default",pod="orders-broker-0-1",broker="a",group="billing",topic="T"}
    values: _ _ _ 100 100 stale
  - series: gantry_broker_consumer_lag_messages{namespace="default",pod="orders-broker-0-2",broker="a",group="billing",topic="T"}
    values: _ _ _ _ 100 stale
  - series: gantry_broker_consumer_lag_messages{namespace="default",pod="orders-broker-1-0",broker="b",group="billing",topic="T"}
    values: 20+0x4 stale
  - series: gantry_broker_consumer_lag_messages{namespace="default",pod="orders-broker-1-0",broker="b",group="billing",topic="%RETRY%billing"}
    values: 3+0x4 stale
  - series: gantry_broker_consumer_lag_messages{namespace="default",pod="orders-broker-1-0",broker="b",group="other",topic="T"}
    values: 9000+0x20
  promql_expr_test:
  - { expr: lag, eval_time: 1m, exp_samples: [{ labels: lag, value: 523 }] }
  # No master, a new master, two masters, and no data for over ten minutes.
  - { expr: lag, eval_time: 2m, exp_samples: [{ labels: lag, value: 523 }] }
  - { expr: lag, eval_time: 3m, exp_samples: [{ labels: lag, value: 123 }] }
  - { expr: lag, eval_time: 4m, exp_samples: [{ labels: lag, value: 123 }] }
  - { expr: lag, eval_time: 16m, exp_samples: [] }
