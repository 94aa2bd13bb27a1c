# says: leaderElection: leaseDuration 5s must be longer than renewDeadline 10s, which must be at least twice retryPeriod 2s
leaderElection: { leaseDuration: 5s }
