# says: additional properties 'mode:Sync' not allowed
spec: { brokers: { replication: { "mode:Sync": null } } }
