//! Restart policy for members: exponential backoff and a limit on consecutive failures.

use std::time::Duration;

/// Backoff and limits for restarting a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestartPolicy {
    /// The wait before the first restart; it doubles with every failure that follows.
    pub first_delay: Duration,
    pub max_delay: Duration,
    /// A member that was ready for this long counts as healthy, which resets its failure count.
    pub healthy_after: Duration,
    /// Number of consecutive failures after which the member is not restarted.
    pub max_failures: u32,
}

impl Default for RestartPolicy {
    fn default() -> Self {
        RestartPolicy {
            first_delay: Duration::from_millis(100),
            max_delay: Duration::from_secs(10),
            healthy_after: Duration::from_secs(1),
            max_failures: 10,
        }
    }
}

/// The action to take after a member has crashed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decision {
    RestartIn(Duration),
    StopRestarting,
}

/// Counts the consecutive failures of one member.
#[derive(Debug, Default)]
pub struct Failures {
    consecutive: u32,
}

impl Failures {
    /// Records a crash and decides whether to restart. `ready_for` is how long the member was ready, or `None` if it
    /// never was.
    pub fn decide_restart(&mut self, policy: &RestartPolicy, ready_for: Option<Duration>) -> Decision {
        if ready_for.is_some_and(|time| time >= policy.healthy_after) {
            self.consecutive = 0;
        }
        self.consecutive += 1;
        if self.consecutive >= policy.max_failures {
            return Decision::StopRestarting;
        }
        let doubled = 2_u32.saturating_pow(self.consecutive - 1);
        Decision::RestartIn(policy.first_delay.saturating_mul(doubled).min(policy.max_delay))
    }

    /// Returns whether the member has failed again since the last restart.
    pub fn are_repeated(&self) -> bool {
        self.consecutive > 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const POLICY: RestartPolicy = RestartPolicy {
        first_delay: Duration::from_millis(100),
        max_delay: Duration::from_millis(500),
        healthy_after: Duration::from_secs(1),
        max_failures: 6,
    };

    fn decisions(ready_for: &[Option<u64>]) -> Vec<Decision> {
        let mut failures = Failures::default();
        ready_for.iter().map(|ms| failures.decide_restart(&POLICY, ms.map(Duration::from_millis))).collect()
    }

    fn restart(ms: u64) -> Decision {
        Decision::RestartIn(Duration::from_millis(ms))
    }

    #[test]
    fn backoff_grows_until_the_failure_limit() {
        let expected =
            [restart(100), restart(200), restart(400), restart(500), restart(500), Decision::StopRestarting];
        assert_eq!(decisions(&[None; 6]), expected);
    }

    #[test]
    fn healthy_run_resets_the_backoff() {
        assert_eq!(
            decisions(&[None, None, Some(1_000), None]),
            [restart(100), restart(200), restart(100), restart(200)]
        );
        assert_eq!(decisions(&[Some(5_000); 20]), [restart(100); 20]);
    }

    #[test]
    fn brief_readiness_does_not_reset_the_failure_count() {
        assert_eq!(decisions(&[Some(999); 6])[5], Decision::StopRestarting);
    }
}
