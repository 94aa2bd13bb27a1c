# api-server: spec.controllers.failover.electionTimeout: must be more than 500ms longer than leaseDuration
apiVersion: gantry.rs/v1
kind: RocketMQCluster
metadata: { name: election-within-the-lease }
spec:
  controllers: { failover: { electionTimeout: 2500ms } }
  brokers:
    replication: { mode: Controller }
    storage: { size: 10Gi }
