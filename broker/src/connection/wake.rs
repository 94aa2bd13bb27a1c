//! The handle that wakes a suspended request or a background task.

use std::time::Duration;

use remoting::Mailbox;
use tokio::sync::Notify;

use crate::broker::Broker;
use crate::disk_health;

/// How long a half message may be without a verdict. With the defaults a producer that is there was asked 15 times by then.
const LONGEST_OPEN: Duration = Duration::from_secs(600);
/// How long an early deletion is reported: it makes room, so nothing else shows it the next morning.
const EARLY_DELETION_SHOWN_MS: i64 = 24 * 3_600_000;
/// Groups that are named.
const MOST_NAMED: usize = 3;

/// What was found at the last look.
#[derive(Default)]
pub struct Attention(Mutex<Vec<String>>);

impl Attention {
    /// Looks at what [`crate::stats::Stats::look`] has seen, and at transactions.
    pub fn look(&self, broker: &Broker, now_ms: i64) {
        // Slaves have the same messages; one of a group says it.
        let mut found = match broker.terms.leads() {
            true => in_words(
                &broker.stats.came_within_an_hour(DLQ_PREFIX),
                broker.transactions.longest_open(now_ms),
            ),
            false => Vec::new(),
        };
        // Each member has its own disk.
        found.extend(early_deletion(broker.store.removed_early_ms(), now_ms));
        found.extend(broker.repairs.lasting(broker));
        found.extend(crate::clock::attention(&broker.store));
        found.extend(crate::tables::limits::attention(broker));
        found.extend(crate::session::attention(broker));
        *self.0.lock() = found;
    }

    /// Returns what needs a person, each a reason of the page on troubleshooting and a few words.
    pub fn found(&self) -> Vec<String> {
        self.0.lock().clone()
    }
}

/// Returns all that needs a person. Waits for nothing: the last look may be stuck on a disk that hangs.
pub fn all(broker: &Broker) -> Vec<String> {
    let disk = disk_health::fault(broker).map(|fault| format!("DiskFailing: {fault}"));
    disk.into_iter().chain(broker.repairs.current()).chain(broker.attention.found()).collect()
}

/// `gave_up` are the groups with dead letters of the last hour. Numbers would change all the time, and each change is a write
/// of the operator's.
fn in_words(gave_up: &[String], longest_open: Duration) -> Vec<String> {
    let mut found = Vec::new();
    if let Some(first) = gave_up.first() {
        let named = gave_up[..gave_up.len().min(MOST_NAMED)].join(", ");
        let more = if gave_up.len() > MOST_NAMED { " and others" } else { "" };
        found.push(format!(
            "DeadLetters: consumers of {named}{more} gave up on messages within the last hour, see gantry dead-letters show \
             {first}"
        ));
    }
    if longest_open > LONGEST_OPEN {
        found.push(format!(
            "TransactionsUndecided: transactions have had no verdict for {} minutes, see gantry transaction list",
            LONGEST_OPEN.as_secs() / 60
        ));
    }
    found
}

fn early_deletion(last_ms: Option<i64>, now_ms: i64) -> Option<String> {
    let words = "StoragePressure: the disk was so full that messages younger than fileReservedTime were deleted within the \
                 last 24 hours, read or not";
    (now_ms - last_ms? < EARLY_DELETION_SHOWN_MS).then(|| words.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_that_a_full_disk_took_early_are_reported_for_a_day() {
        assert_eq!(early_deletion(None, 5), None);
        assert!(early_deletion(Some(5), 86_400_004).unwrap().starts_with("StoragePressure: "));
        assert_eq!(early_deletion(Some(5), 86_400_005), None);
    }

    #[test]
    fn groups_are_named_with_the_command_that_shows_more_and_what_is_well_is_not_mentioned() {
        let words = |groups: &[&str], seconds| {
            let groups: Vec<String> = groups.iter().map(|group| (*group).to_owned()).collect();
            in_words(&groups, Duration::from_secs(seconds))
        };
        assert_eq!(words(&[], 600), [""; 0]);
        assert_eq!(
            words(&["A", "B", "C", "D"], 601),
            [
                "DeadLetters: consumers of A, B, C and others gave up on messages within the last hour, see gantry \
                 dead-letters show A",
                "TransactionsUndecided: transactions have had no verdict for 10 minutes, see gantry transaction list",
            ]
        );
    }
}
