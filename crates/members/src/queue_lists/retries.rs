//! Delays the next attempt of a move whose pause was in vain, so that a lasting cause does not keep producers paused.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use planner::observed::ReaderId;
use tokio::time::Instant;

use super::change::ChangeError;

/// The delay after readers have used up a whole pause.
const AFTER_SLOW_READERS: Duration = Duration::from_secs(60);
/// The delay after a failed request, which usually ends a pause early.
const AFTER_FAILURE: Duration = Duration::from_secs(15);

/// The recently failed moves, by cluster and topic.
#[derive(Debug, Default)]
pub(crate) struct Retries(HashMap<(String, String), Retry>);

#[derive(Debug)]
struct Retry {
    at: Instant,
    slow_readers: BTreeSet<ReaderId>,
}

impl Retries {
    pub(crate) fn on_failure(&mut self, cluster: &str, topic: &str, error: &ChangeError, now: Instant) {
        let retry = match error {
            ChangeError::SlowReaders(names) => {
                Retry { at: now + AFTER_SLOW_READERS, slow_readers: names.clone() }
            }
            _ => Retry { at: now + AFTER_FAILURE, slow_readers: BTreeSet::new() },
        };
        self.0.retain(|_, retry| now < retry.at);
        self.0.insert((cluster.to_owned(), topic.to_owned()), retry);
    }

    /// Returns the readers that made the last attempt fail, perhaps none, unless the next attempt is due.
    pub(crate) fn delay_of(&self, cluster: &str, topic: &str, now: Instant) -> Option<&BTreeSet<ReaderId>> {
        let retry = self.0.get(&(cluster.to_owned(), topic.to_owned()))?;
        (now < retry.at).then_some(&retry.slow_readers)
    }
}
