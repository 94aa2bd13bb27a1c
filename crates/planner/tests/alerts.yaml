# When the alerts of deploy/production.yaml about messages and failover fire, for `promtool test rules`; golden.rs runs it.
# Without kube-state-metrics GantryNoNameServer fires throughout.
rule_files: [alerts.json]
evaluation_interval: 1m
tests:
- name: an overdue certificate and lasting wrong signatures are told of, a renewal that is only due is not
  interval: 1m
  input_series:
  - series: gantry_certificate_not_after_seconds{namespace="default",pod="orders-namesrv-0",certificate="server"}
    values: 86400+0x30
  - series: gantry_certificate_not_after_seconds{namespace="default",pod="orders-broker-0-0",certificate="server"}
    values: 2500000+0x30
  - series: gantry_refused_requests_total{namespace="default",pod="orders-broker-0-0",reason="signature"}
    values: 0+1x30
  promql_expr_test:
  - expr: count by (alertname, pod) (ALERTS{alertstate="firing",alertname!="GantryNoNameServer"})
    eval_time: 20m
    exp_samples:
    - labels: '{alertname="GantryCertificateExpiring",pod="orders-namesrv-0"}'
      value: 1
    - labels: '{alertname="GantryWrongSignatures"}'
      value: 1
- name: a dead letter is told of for a quarter of an hour, and not those that a new slave copies
  interval: 1m
  input_series:
  - series: gantry_broker_followers{namespace="default",pod="orders-broker-0-0"}
    values: 1+0x60
  - series: gantry_broker_dead_letters{namespace="default",pod="orders-broker-0-0",group="billing"}
    values: 0+0x9 1+0x50
  - series: gantry_broker_dead_letters{namespace="default",pod="orders-broker-0-0",group="old"}
    values: 70+0x60
  - series: gantry_broker_dead_letters{namespace="default",pod="orders-broker-0-1",group="old"}
    values: 0+7x10 70+0x49
  promql_expr_test:
  - expr: ALERTS{alertstate="firing",alertname!="GantryNoNameServer"}
    eval_time: 12m
    exp_samples:
    - labels: ALERTS{alertname="GantryDeadLetters",alertstate="firing",group="billing",namespace="default",rocketmq_cluster="orders",severity="warning"}
      value: 1
  - expr: ALERTS{alertstate="firing",alertname!="GantryNoNameServer"}
    eval_time: 40m
- name: the first loss of unread messages alerts for an hour, and an old one does not
  interval: 1m
  input_series:
  - series: gantry_broker_deleted_unread_timestamp_seconds{namespace="default",pod="orders-broker-0-0",group="billing",topic="Orders"}
    values: _x69 4200+0x80
  - series: gantry_broker_deleted_unread_timestamp_seconds{namespace="default",pod="orders-broker-0-0",group="old",topic="Orders"}
    values: 0+0x150
  promql_expr_test:
  - expr: ALERTS{alertstate="firing",alertname!="GantryNoNameServer"}
    eval_time: 72m
    exp_samples:
    - labels: ALERTS{alertname="GantryDeletedUnread",alertstate="firing",group="billing",namespace="default",rocketmq_cluster="orders",severity="critical",topic="Orders"}
      value: 1
  - expr: ALERTS{alertstate="firing",alertname!="GantryNoNameServer"}
    eval_time: 135m
- name: a group that holds the log alerts until it has caught up
  interval: 1m
  input_series:
  - series: gantry_broker_log_held{namespace="default",pod="orders-broker-0-0",group="billing",topic="Orders"}
    values: 1+0x10
  promql_expr_test:
  - expr: ALERTS{alertstate="firing",alertname!="GantryNoNameServer"}
    eval_time: 2m
    exp_samples:
    - labels: ALERTS{alertname="GantryLogHeld",alertstate="firing",group="billing",namespace="default",rocketmq_cluster="orders",severity="warning",topic="Orders"}
      value: 1
  - expr: ALERTS{alertstate="firing",alertname!="GantryNoNameServer"}
    eval_time: 20m
- name: a group that fails on everything is told of, one that fails on some or on one message is not
  interval: 1m
  input_series:
  - series: gantry_broker_consumed_messages_total{namespace="default",pod="orders-broker-0-0",group="everything"}
    values: 1000+10x30
  - series: gantry_broker_failed_messages_total{namespace="default",pod="orders-broker-0-0",group="everything"}
    values: 0+10x30
  - series: gantry_broker_consumed_messages_total{namespace="default",pod="orders-broker-0-0",group="some"}
    values: 0+100x30
  - series: gantry_broker_failed_messages_total{namespace="default",pod="orders-broker-0-0",group="some"}
    values: 0+50x30
  - series: gantry_broker_consumed_messages_total{namespace="default",pod="orders-broker-0-0",group="one"}
    values: 0+1x30
  - series: gantry_broker_failed_messages_total{namespace="default",pod="orders-broker-0-0",group="one"}
    values: 0+1x30
  promql_expr_test:
  - expr: ALERTS{alertstate="firing",alertname!="GantryNoNameServer"}
    eval_time: 9m
  - expr: ALERTS{alertstate="firing",alertname!="GantryNoNameServer"}
    eval_time: 15m
    exp_samples:
    - labels: ALERTS{alertname="GantryConsumersFail",alertstate="firing",group="everything",namespace="default",rocketmq_cluster="orders",severity="critical"}
      value: 1
- name: transactions that nobody decides about are told of after ten minutes, and when they were given up
  interval: 1m
  input_series:
  - series: gantry_broker_oldest_transaction_seconds{namespace="default",pod="orders-broker-0-0"}
    values: 0+60x10 660 0+0x40
  - series: gantry_broker_transactions_given_up_total{namespace="default",pod="orders-broker-0-0"}
    values: 0+0x60
  - series: gantry_broker_oldest_transaction_seconds{namespace="default",pod="orders-broker-1-0"}
    values: 30+0x60
  - series: gantry_broker_transactions_given_up_total{namespace="default",pod="orders-broker-1-0"}
    values: 0+0x19 2+0x40
  promql_expr_test:
  - expr: count by (pod) (ALERTS{alertstate="firing",alertname="GantryTransactionsUndecided"})
    eval_time: 10m
  - expr: count by (pod) (ALERTS{alertstate="firing",alertname="GantryTransactionsUndecided"})
    eval_time: 11m
    exp_samples: [{ labels: '{pod="orders-broker-0-0"}', value: 1 }]
  - expr: count by (pod) (ALERTS{alertstate="firing",alertname="GantryTransactionsUndecided"})
    eval_time: 25m
    exp_samples: [{ labels: '{pod="orders-broker-1-0"}', value: 1 }]
- name: delayed messages that stay late are told of, and not a backlog after a restart
  interval: 1m
  input_series:
  - series: gantry_broker_delayed_late_seconds{namespace="default",pod="orders-broker-0-0"}
    values: 0+30x20
  - series: gantry_broker_delayed_late_seconds{namespace="default",pod="orders-broker-1-0"}
    values: 0+0x5 300 300 0+0x20
  promql_expr_test:
  - expr: count by (pod) (ALERTS{alertstate="firing",alertname!="GantryNoNameServer"})
    eval_time: 7m
  - expr: count by (pod) (ALERTS{alertstate="firing",alertname!="GantryNoNameServer"})
    eval_time: 10m
    exp_samples: [{ labels: '{pod="orders-broker-0-0"}', value: 1 }]
- name: controllers without a leader are reported, an election among them is not
  interval: 1m
  input_series:
  - series: gantry_controller_leader{namespace="default",pod="orders-controller-0"}
    values: 1 1 0+0x20
  - series: gantry_controller_leader{namespace="default",pod="orders-controller-1"}
    values: 0 0 0 1+0x6 0+0x12
  promql_expr_test:
  - expr: ALERTS{alertstate="firing",alertname!="GantryNoNameServer"}
    eval_time: 2m
  - expr: ALERTS{alertstate="firing",alertname!="GantryNoNameServer"}
    eval_time: 9m
  - expr: ALERTS{alertstate="firing",alertname!="GantryNoNameServer"}
    eval_time: 13m
    exp_samples:
    - labels: ALERTS{alertname="GantryNoControllerLeader",alertstate="firing",namespace="default",rocketmq_cluster="orders",severity="critical"}
      value: 1
- name: controllers are missed when none runs
  interval: 1m
  input_series:
  - series: kube_pod_status_ready{namespace="default",pod="orders-controller-0",condition="true"}
    values: 1 1 0+0x5
  promql_expr_test:
  - expr: ALERTS{alertstate="firing",alertname!="GantryNoNameServer"}
    eval_time: 1m
  - expr: ALERTS{alertstate="firing",alertname!="GantryNoNameServer"}
    eval_time: 5m
    exp_samples:
    - labels: ALERTS{alertname="GantryNoControllerLeader",alertstate="firing",namespace="default",rocketmq_cluster="orders",severity="critical"}
      value: 1
- name: a group that stays without a master is reported, a failover is not
  interval: 1m
  input_series:
  - series: gantry_controller_group_writable{namespace="default",pod="orders-controller-0",group="stuck"}
    values: 1 1 0+0x5
  - series: gantry_controller_group_writable{namespace="default",pod="orders-controller-0",group="quick"}
    values: 1 1 1 1 0 1 1
  promql_expr_test:
  - expr: ALERTS{alertstate="firing",alertname!="GantryNoNameServer"}
    eval_time: 4m
    exp_samples:
    - labels: ALERTS{alertname="GantryGroupNotWritable",alertstate="firing",group="stuck",namespace="default",rocketmq_cluster="orders",severity="critical"}
      value: 1
- name: seven failovers are reported, also across a change of the leading controller, and six are not
  interval: 1m
  input_series:
  - series: gantry_controller_group_epoch{namespace="default",pod="orders-controller-0",group="seven"}
    values: 1+1x3 stale
  - series: gantry_controller_group_epoch{namespace="default",pod="orders-controller-1",group="seven"}
    values: _x4 5+1x3 8+0x30
  - series: gantry_controller_group_epoch{namespace="default",pod="orders-controller-1",group="six"}
    values: _x4 1+1x6 7+0x30
  promql_expr_test:
  - expr: ALERTS{alertstate="firing",alertname!="GantryNoNameServer"}
    eval_time: 12m
    exp_samples:
    - labels: ALERTS{alertname="GantryFrequentFailovers",alertstate="firing",group="seven",namespace="default",rocketmq_cluster="orders",severity="warning"}
      value: 1
  - expr: ALERTS{alertstate="firing",alertname!="GantryNoNameServer"}
    eval_time: 30m
- name: a fault that a broker reports fires its alert, an unknown one too, a repair none
  interval: 1m
  input_series:
  - series: gantry_broker_attention{namespace="default",pod="orders-broker-0-0",reason="LogDamaged"}
    values: 1+0x10
  - series: gantry_broker_attention{namespace="default",pod="orders-broker-0-0",reason="TableNearLimit"}
    values: 1+0x10
  - series: gantry_broker_attention{namespace="default",pod="orders-broker-0-0",reason="OfANewerBroker"}
    values: 1+0x10
  - series: gantry_broker_attention{namespace="default",pod="orders-broker-0-0",reason="LogRepaired"}
    values: 1+0x10
  - series: gantry_broker_attention{namespace="default",pod="orders-broker-0-0",reason="ClockSkew"}
    values: 0+0x10
  promql_expr_test:
  - expr: count by (alertname) (ALERTS{alertstate="firing",alertname!="GantryNoNameServer"})
    eval_time: 6m
    exp_samples:
    - { labels: '{alertname="GantryLogDamaged"}', value: 1 }
    - { labels: '{alertname="GantryTableNearLimit"}', value: 1 }
    - { labels: '{alertname="GantryBrokerFault"}', value: 1 }
- name: a lossy failover is reported for an hour, also after the next failover
  interval: 1m
  input_series:
  - series: gantry_controller_group_lossy_failover_timestamp_seconds{namespace="default",pod="orders-controller-0",group="g"}
    values: _ 60 60 stale
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing",alertname="GantryLossyFailover"})
    eval_time: 59m
    exp_samples: [{ labels: '{}', value: 1 }]
  - expr: count(ALERTS{alertstate="firing",alertname="GantryLossyFailover"})
    eval_time: 61m
    exp_samples: []
- name: controllers that are behind the brokers of a group are reported
  interval: 1m
  input_series:
  - series: gantry_broker_epoch{namespace="default",pod="orders-broker-1-2"}
    values: 5+0x10
  - series: gantry_broker_epoch{namespace="default",pod="orders-broker-11-0"}
    values: 5+0x10
  - series: gantry_controller_group_epoch{namespace="default",pod="orders-controller-0",group="orders-broker-1"}
    values: 5+0x10
  - series: gantry_controller_group_epoch{namespace="default",pod="orders-controller-0",group="orders-broker-11"}
    values: 3+0x10
  promql_expr_test:
  - expr: count by (alertname, index) (ALERTS{alertstate="firing",alertname!="GantryNoNameServer"})
    eval_time: 5m
    exp_samples: [{ labels: '{alertname="GantryControllerStateLost",index="11"}', value: 1 }]
- name: a lasting consumer lag is reported across a failover, a short or small one is not
  interval: 1m
  input_series:
  - series: gantry_broker_consumer_lag_seconds{namespace="default",pod="orders-broker-0-0",group="stuck",topic="T"}
    values: 0+60x9 stale
  - series: gantry_broker_consumer_lag_seconds{namespace="default",pod="orders-broker-0-1",group="stuck",topic="T"}
    values: _x12 720+60x5 0+0x5
  - series: gantry_broker_consumer_lag_seconds{namespace="default",pod="orders-broker-1-0",group="burst",topic="T"}
    values: 0+60x13 0+0x10
  - series: gantry_broker_consumer_lag_seconds{namespace="default",pod="orders-broker-1-0",group="busy",topic="T"}
    values: 200+0x20
  promql_expr_test:
  - expr: count by (group, topic) (ALERTS{alertstate="firing",alertname="GantryConsumerLag"})
    eval_time: 16m
    exp_samples: [{ labels: '{group="stuck",topic="T"}', value: 1 }]
  - expr: count(ALERTS{alertname="GantryConsumerLag"})
    eval_time: 18m
    exp_samples: []
- name: sustained rejections by a quota are reported, a burst is not
  interval: 1m
  input_series:
  - series: gantry_quota_rejections_total{namespace="default",pod="orders-proxy-a-b",user="steady",quota="connections"}
    values: 0+5x20
  - series: gantry_quota_rejections_total{namespace="default",pod="orders-broker-0-0",user="burst",quota="connections"}
    values: 0+500x5 2500+0x15
  promql_expr_test:
  - expr: count by (user, quota) (ALERTS{alertstate="firing",alertname="GantryQuotaExceeded"})
    eval_time: 17m
    exp_samples: [{ labels: '{user="steady",quota="connections"}', value: 1 }]
