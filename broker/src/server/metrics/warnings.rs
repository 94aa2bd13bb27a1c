//! Warnings that need an administrator even if the broker is healthy, such as dead letters, unresolved transactions and
//! early deletion on a full disk. Refreshed every 10 s and reported to `gantry status` and the operator.

use std::collections::BTreeSet;
use std::time::Duration;

use protocol::names::DLQ_PREFIX;
use protocol::reasons::{NamedGroups, Warning};

use crate::base::clock;
use crate::catalog::limits;
use crate::cluster::disk_health;
use crate::server::broker::Broker;

/// Age at which an unresolved half message causes a warning. With the defaults, a connected producer has had 15 checks
/// by then.
const MAX_OPEN_AGE: Duration = Duration::from_secs(600);
/// How long an early deletion, or one of unread messages, is reported. The deletion frees space, so no other sign of it
/// remains later.
const EARLY_DELETION_WARNING_MS: i64 = 24 * 3_600_000;
/// How long the `ConnectionLimit` warning lasts after a rejected connection.
const WARNING_DURATION: Duration = Duration::from_secs(60);

/// Recomputes the warnings. Relies on a recent [`crate::catalog::stats::Stats::sample`].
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
        let findings = broker.holds.findings(&broker.store).unwrap_or_default();
        warnings.extend(findings.overdue.first().map(|holder| Warning::LogHeld { holder: holder.clone() }));
    }

    // Each member has its own disk.
    warnings.extend(early_deletion(broker.store.removed_early_ms(), now_ms));
    warnings.extend(broker.repairs.slow_warnings(broker));
    warnings.extend(clock::warning(&broker.store));
    warnings.extend(limits::warning(broker));
    warnings.extend(connection_limit(broker));

    *broker.warnings.lock() = warnings;
}

/// Returns all warnings. Never blocks, because a refresh may be stuck on a hanging disk.
pub fn all(broker: &Broker) -> Vec<Warning> {
    let disk = disk_health::fault(broker).map(disk_health::Fault::warning);
    let repairs = broker.repairs.cached_warnings();
    disk.into_iter().chain(repairs).chain(broker.warnings.lock().clone()).collect()
}

/// Returns the warnings about dead letters of the last hour and about old transactions.
fn message_warnings(dead_letter_groups: &[String], oldest_open_age: Duration) -> Vec<Warning> {
    let mut warnings = Vec::from_iter(NamedGroups::first_of(dead_letter_groups).map(Warning::DeadLetters));
    if oldest_open_age > MAX_OPEN_AGE {
        warnings.push(Warning::TransactionsUndecided { minutes: MAX_OPEN_AGE.as_secs() / 60 });
    }
    warnings
}

/// Returns the `DeletedUnread` warning if a consumer group has lost messages to retention lately.
fn deleted_unread(broker: &Broker, now_ms: i64) -> Option<Warning> {
    let mut groups = BTreeSet::new();
    broker.offsets.subscriptions.visit_losses(|group, _, subscription| {
        if subscription
            .deleted_unread
            .is_some_and(|count| now_ms - count.last_time_ms < EARLY_DELETION_WARNING_MS)
        {
            groups.insert(group.to_owned());
        }
    });

    NamedGroups::first_of(&Vec::from_iter(groups)).map(Warning::DeletedUnread)
}

fn early_deletion(last_ms: Option<i64>, now_ms: i64) -> Option<Warning> {
    (now_ms - last_ms? < EARLY_DELETION_WARNING_MS).then_some(Warning::StoragePressure)
}

/// Returns the `ConnectionLimit` warning if a connection was rejected recently.
fn connection_limit(broker: &Broker) -> Option<Warning> {
    (broker.connections.last_refused()?.elapsed() < WARNING_DURATION)
        .then_some(Warning::ConnectionLimit { max_connections: broker.config.limits.max_connections })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn early_deletion_is_reported_for_a_day() {
        assert_eq!(early_deletion(None, 5), None);
        assert_eq!(early_deletion(Some(5), 86_400_004), Some(Warning::StoragePressure));
        assert_eq!(early_deletion(Some(5), 86_400_005), None);
    }

    #[test]
    fn warnings_name_groups_and_a_command_and_are_empty_when_healthy() {
        let warning = |groups: &[&str], seconds| {
            let groups: Vec<String> = groups.iter().map(|group| (*group).to_owned()).collect();
            Vec::from_iter(
                message_warnings(&groups, Duration::from_secs(seconds)).iter().map(Warning::to_string),
            )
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
