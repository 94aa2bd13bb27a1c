# says: leaderElection: leaseDuration 1h must be longer than renewDeadline 10s, which must be at least twice retryPeriod 6s
leaderElection: { leaseDuration: 1h, retryPeriod: 6s }
