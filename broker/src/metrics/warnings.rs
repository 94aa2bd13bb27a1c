//! Warnings that need an administrator even if the broker is healthy, such as dead letters, unresolved transactions and
//! early deletion on a full disk. Refreshed every 10 s and reported to `gantry status` and the operator.

use std::collections::BTreeSet;
use std::time::Duration;

use protocol::names::DLQ_PREFIX;

use crate::broker::Broker;
use crate::disk_health;

/// Age at which an unresolved half message causes a warning. With the defaults, a connected producer has had 15 checks
/// by then.
const MAX_OPEN_AGE: Duration = Duration::from_secs(600);
/// How long an early deletion, or one of unread messages, is reported. The deletion frees space, so no other sign of it
/// remains later.
const EARLY_DELETION_WARNING_MS: i64 = 24 * 3_600_000;
/// How long the `ConnectionLimit` warning lasts after a rejected connection.
const WARNING_DURATION: Duration = Duration::from_secs(60);
/// Maximum number of groups named in a warning.
const MAX_NAMED_GROUPS: usize = 3;

/// Recomputes the warnings. Relies on a recent [`crate::metrics::stats::Stats::sample`].
pub fn refresh(broker: &Broker, now_ms: i64) {
    // Slaves have the same messages, so only the master reports these.
    let mut warnings = if broker.role.is_master() {
        message_warnings(
            &broker.stats.active_within_an_hour(DLQ_PREFIX),
            broker.transactions.oldest_open_age(now_ms),
        )
    } else {
        Vec::new()
    };

    if broker.role.is_master() {
        warnings.extend(deleted_unread(broker, now_ms));
    }

    // Each member has its own disk.
    warnings.extend(early_deletion(broker.store.removed_early_ms(), now_ms));
    warnings.extend(broker.repairs.slow_warnings(broker));
    warnings.extend(crate::clock::warning(&broker.store));
    warnings.extend(crate::tables::limits::warning(broker));
    warnings.extend(connection_limit(broker));

    *broker.warnings.lock() = warnings;
}

/// Returns all warnings. Never blocks, because a refresh may be stuck on a hanging disk.
pub fn all(broker: &Broker) -> Vec<String> {
    let disk = disk_health::fault(broker).map(|fault| format!("DiskFailing: {fault}"));
    let repairs = broker.repairs.cached_warnings();
    disk.into_iter().chain(repairs).chain(broker.warnings.lock().clone()).collect()
}

/// Formats the warnings about dead letters of the last hour and about old transactions. They contain no counts, because
/// every change of the text causes a status write by the operator.
fn message_warnings(dead_letter_groups: &[String], oldest_open_age: Duration) -> Vec<String> {
    let mut warnings = Vec::new();
    if let Some(first) = dead_letter_groups.first() {
        let named = name_groups(dead_letter_groups);
        warnings.push(format!(
            "DeadLetters: consumers of {named} moved messages to the dead-letter queue within the last hour, see gantry dead-letters show \
             {first}"
        ));
    }

    if oldest_open_age > MAX_OPEN_AGE {
        warnings.push(format!(
            "TransactionsUndecided: transactions have been unresolved for {} minutes, see gantry transaction list",
            MAX_OPEN_AGE.as_secs() / 60
        ));
    }
    warnings
}

/// Returns the `DeletedUnread` warning if a consumer group has lost messages to retention lately.
fn deleted_unread(broker: &Broker, now_ms: i64) -> Option<String> {
    let mut groups = BTreeSet::new();
    broker.offsets.subscriptions.visit(|group, _, subscription| {
        if subscription
            .deleted_unread
            .is_some_and(|count| now_ms - count.last_time_ms < EARLY_DELETION_WARNING_MS)
        {
            groups.insert(group.to_owned());
        }
    });

    let groups = Vec::from_iter(groups);
    let first = groups.first()?;
    Some(format!(
        "DeletedUnread: within the last 24 hours, retention deleted messages that {} had not consumed, see gantry group \
         describe {first}",
        name_groups(&groups)
    ))
}

fn name_groups(groups: &[String]) -> String {
    let named = groups[..groups.len().min(MAX_NAMED_GROUPS)].join(", ");
    if groups.len() > MAX_NAMED_GROUPS { format!("{named} and others") } else { named }
}

fn early_deletion(last_ms: Option<i64>, now_ms: i64) -> Option<String> {
    let warning = "StoragePressure: the disk was so full that messages younger than fileReservedTime were deleted within the \
                 last 24 hours, read or not";
    (now_ms - last_ms? < EARLY_DELETION_WARNING_MS).then(|| warning.to_owned())
}

/// Returns the `ConnectionLimit` warning if a connection was rejected recently.
fn connection_limit(broker: &Broker) -> Option<String> {
    (broker.connections.last_refused()?.elapsed() < WARNING_DURATION).then(|| {
        format!(
            "ConnectionLimit: connections were refused within the last minute, raise maxConnections={} or the limit on open files",
            broker.config.limits.max_connections
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn early_deletion_is_reported_for_a_day() {
        assert_eq!(early_deletion(None, 5), None);
        assert!(early_deletion(Some(5), 86_400_004).unwrap().starts_with("StoragePressure: "));
        assert_eq!(early_deletion(Some(5), 86_400_005), None);
    }

    #[test]
    fn warnings_name_groups_and_a_command_and_are_empty_when_healthy() {
        let warning = |groups: &[&str], seconds| {
            let groups: Vec<String> = groups.iter().map(|group| (*group).to_owned()).collect();
            message_warnings(&groups, Duration::from_secs(seconds))
        };
        assert_eq!(warning(&[], 600), [""; 0]);
        assert_eq!(
            warning(&["A", "B", "C", "D"], 601),
            [
                "DeadLetters: consumers of A, B, C and others moved messages to the dead-letter queue within the last hour, see gantry \
                 dead-letters show A",
                "TransactionsUndecided: transactions have been unresolved for 10 minutes, see gantry transaction list",
            ]
        );
    }
}
