# Scales the Deployment `billing` by the lag of the consumer group `billing` in the cluster `orders`.
# It needs KEDA, and a Prometheus that scrapes the brokers (`monitoring.podMonitor`). See docs/operate/consumer-lag.md.
apiVersion: keda.sh/v1
kind: ScaledObject
metadata:
  name: billing
spec:
  scaleTargetRef:
    name: billing
  # 0 works once the group has offsets in every broker group.
  minReplicaCount: 1
  # A pull group cannot use more consumers than its topic has queues. A POP group can.
  maxReplicaCount: 8
  triggers:
  - type: prometheus
    metadata:
      serverAddress: http://prometheus-operated.monitoring.svc:9090
      # One replica per this many unconsumed messages.
      threshold: "1000"
      # A missing metric is an error, not a lag of 0, so it does not scale the Deployment down.
      ignoreNullValues: "false"
      # `max by` counts a broker group once while Prometheus has series of its old and its new master.
      # `or` keeps the last lag of a broker group that has no master, for ten minutes.
      query: |
        sum(
          max by (broker, topic) (
            gantry_broker_consumer_lag_messages{namespace="default",pod=~"orders-broker-.*",group="billing"})
          or
          max by (broker, topic) (last_over_time(
            gantry_broker_consumer_lag_messages{namespace="default",pod=~"orders-broker-.*",group="billing"}[10m]))
        )
