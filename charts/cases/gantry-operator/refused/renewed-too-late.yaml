# says: leaderElection: leaseDuration 1m30s must be longer than renewDeadline 90000ms, which must be at least twice retryPeriod 2s
leaderElection: { leaseDuration: 1m30s, renewDeadline: 90000ms }
