//! The background task of MQTT on a master: ends the connections of silent gateways, publishes delayed wills, expires
//! sessions, and writes the oldest rows again so that the journal stays short and retention can delete it.

use std::collections::HashSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use protocol::message::{self, Decoded};
use protocol::mqtt::Message;
use protocol::properties::{self, names};
use remoting::ticks;
use tracing::{error, warn};

use super::change::{Change, ConnectionId, Retained};
use super::decide::Decision;
use super::places::RowKey;
use super::state::State;
use super::{MqttContext, journal, queries};
use crate::base::clock::{blocking, now_ms};
use crate::base::error::ResponseError;

/// Leases count these intervals instead of the elapsed time, so a master that was frozen does not expire them.
const TICK: Duration = Duration::from_millis(100);
/// The interval while this broker has no MQTT state.
const IDLE_TICK: Duration = Duration::from_secs(1);
/// Ticks between checks of the retention.
const RETENTION_TICKS: u64 = 10;
/// Ticks between searches for unused shares. One that is found twice has no reader left that could recreate its group.
const SHARE_TICKS: u64 = 50;
/// An append ends at this many rows or bytes, so that the gateways' writes can take their turn.
const BATCH_ROWS: usize = 1000;
const BATCH_BYTES: usize = 1 << 20;
/// Maximum number of appends per task and tick.
const BATCHES_PER_TICK: usize = 8;
/// The journal may exceed twice the size of its rows by this much.
const SLACK_BYTES: u64 = 8 << 20;

/// Runs until the broker stops.
pub async fn run(context: Arc<MqttContext>) {
    let mut unused_shares = HashSet::new();
    let mut is_failing = false;
    for tick in 0_u64.. {
        context.mqtt.lists.drop_unused();
        if context.role.is_master() {
            context.mqtt.truncations.save(&context);
        }
        if !context.role.is_master() || !journal::exists(&context.store) {
            // Frees the state of a former master.
            let _ = context.mqtt.with_state(&context, |_, _| ());
            ticks::next(IDLE_TICK).await;
            continue;
        }

        let failure = on_tick(&context, tick, &mut unused_shares).err().filter(|_| context.role.is_master());
        if let Some(e) = failure.as_ref().filter(|_| !is_failing) {
            warn!("MQTT wills and the expiry of sessions are delayed: {}", e.remark);
        }
        // Most ticks write nothing, so their success does not end a failure.
        is_failing = failure.is_some() || (is_failing && !tick.is_multiple_of(RETENTION_TICKS));

        tokio::time::sleep(TICK).await;
    }
}

fn on_tick(
    context: &MqttContext,
    tick: u64,
    unused_shares: &mut HashSet<String>,
) -> Result<(), ResponseError> {
    let (has_timeouts, is_too_long) = context.mqtt.with_state(context, |_, state| {
        let silent = state.gateways.values_mut();
        silent.for_each(|gateway| {
            gateway.silent_ms = gateway.silent_ms.saturating_add(TICK.as_millis() as u32)
        });
        if tick.is_multiple_of(SHARE_TICKS) {
            find_unused_shares(state, unused_shares);
        }
        (next_timeout(state, now_ms()).is_some(), is_too_long(state))
    })?;

    if has_timeouts {
        blocking(|| apply_timeouts(context, now_ms()))?;
    }
    if is_too_long || tick.is_multiple_of(RETENTION_TICKS) {
        blocking(|| compact(context, journal::expiring_end(&context.store, now_ms())))?;
    }
    Ok(())
}

enum Timeout {
    Lease(u64),
    /// The session is connected through a gateway that has no lease.
    Orphan(u64),
    Due(u64),
}

fn next_timeout(state: &State, now_ms: i64) -> Option<Timeout> {
    if let Some((id, _)) = state.gateways.iter().find(|(_, gateway)| gateway.silent_ms > gateway.row.lease_ms)
    {
        return Some(Timeout::Lease(*id));
    }

    let mut from = Some(0);
    while let Some((connection, id)) =
        from.and_then(|gateway| state.connections.range(ConnectionId { gateway, number: 0 }..).next())
    {
        if !state.gateways.contains_key(&connection.gateway) {
            return Some(Timeout::Orphan(*id));
        }
        from = connection.gateway.checked_add(1);
    }

    state.due.first().filter(|(due_ms, _)| *due_ms <= now_ms).map(|(_, id)| Timeout::Due(*id))
}

pub(super) fn apply_timeouts(context: &MqttContext, now_ms: i64) -> Result<(), ResponseError> {
    in_batches(context, |decision| {
        decision.now_ms = now_ms;
        match next_timeout(decision.state, now_ms) {
            None => return Ok(false),
            Some(Timeout::Lease(id)) => {
                let all =
                    ConnectionId { gateway: id, number: 0 }..=ConnectionId { gateway: id, number: u64::MAX };
                // A gateway that was stopped has closed its connections.
                if let connections @ 1.. = decision.state.connections.range(all).count() {
                    context.mqtt.expired_leases.fetch_add(1, Relaxed);
                    warn!(
                        connections,
                        "a gateway is silent for mqttLeaseMillis; publishing the wills of its clients"
                    );
                }
                decision.change(Change::RemoveGateway { id });
            }
            Some(Timeout::Orphan(id)) => decision.evict(id),
            Some(Timeout::Due(id)) => decision.on_due(id),
        }
        Ok(true)
    })
}

/// Writes the rows again that are before the queue offset `expiring_end`, or that make the journal too long.
pub(super) fn compact(context: &MqttContext, expiring_end: u64) -> Result<(), ResponseError> {
    in_batches(context, |decision| {
        let state = &*decision.state;
        let base = state.base().offset;
        let is_old = base < state.place.offset && (base < expiring_end || is_too_long(state));
        let oldest = is_old.then(|| decision.state.oldest_row()).flatten();
        oldest.map_or(Ok(false), |key| rewrite(context, decision, key).map(|()| true))
    })?;

    // Each record states the base from before its own changes, so only one more record releases the old ones.
    let recorded = journal::recorded_base(&context.store).map_err(ResponseError::failed)?;
    if let Some(recorded) = recorded.filter(|base| *base < expiring_end) {
        journal::commit(context, |decision| {
            if decision.state.base().offset > recorded {
                decision.change(Change::Nothing);
            }
        })?;
    }
    Ok(())
}

fn is_too_long(state: &State) -> bool {
    let rows = state.usage.session_bytes.used() + state.usage.retained_bytes.used();
    state.place.bytes - state.base().bytes > 2 * rows as u64 + SLACK_BYTES
}

fn rewrite(context: &MqttContext, decision: &mut Decision<'_>, key: RowKey) -> io::Result<()> {
    let state = &*decision.state;
    let change = match key {
        RowKey::Gateway(id) => Change::PutGateway { id, row: state.gateways[&id].row.clone() },
        RowKey::Session(id) => Change::PutSession { id, row: Box::new(state.session(id).clone()) },
        RowKey::Share(group) => Change::PutShare { group },
        RowKey::Topic(topic) if context.topics.get(&topic).is_some() => Change::PutTopic { topic },
        RowKey::Topic(topic) => Change::RemoveTopic { topic },
        RowKey::Retained(name) => {
            let row = Retained::clone(&state.retained[name.as_str()].row);
            match copy_retained(context, decision, &name, row)? {
                Some(row) => Change::PutRetained { name, row },
                None => Change::RemoveRetained { name },
            }
        }
    };

    decision.change(change);
    Ok(())
}

/// Copies a retained message to the end of the log. Returns its new row, unless it has expired or is lost.
fn copy_retained(
    context: &MqttContext,
    decision: &mut Decision<'_>,
    name: &str,
    row: Retained,
) -> io::Result<Option<Retained>> {
    if row.expires_ms.is_some_and(|expires_ms| expires_ms <= decision.now_ms) {
        return Ok(None);
    }

    if let Some(entry) = journal::find_copy(&context.store, row.copy)?
        && let Some(bytes) = journal::read_intact(&context.store, &entry)?
        && let Decoded::Record(record) = message::decode(&bytes, bytes.len())
    {
        // The append adds the cluster's name again.
        let properties = properties::without(record.properties, names::CLUSTER);
        let message = Message { name: name.to_owned(), retain: true, properties, body: record.body.into() };
        let published_at = Some(queries::published_at(&row, &entry));
        return Ok(Some(Retained {
            copy: decision.copy(message, record.born_timestamp),
            published_at,
            ..row
        }));
    }

    error!(
        name,
        "a retained MQTT message is lost, because its record is damaged or missing; publish it again"
    );
    Ok(None)
}

/// Repeats `step` until it returns false or the tick's work is done.
fn in_batches(
    context: &MqttContext,
    mut step: impl FnMut(&mut Decision<'_>) -> io::Result<bool>,
) -> Result<(), ResponseError> {
    for _ in 0..BATCHES_PER_TICK {
        let (_, has_more) = journal::commit(context, |decision| {
            for _ in 0..BATCH_ROWS {
                if !step(decision)? {
                    return Ok(false);
                }
                if decision.output.changes.len() + decision.output.record_bytes >= BATCH_BYTES {
                    break;
                }
            }
            io::Result::Ok(true)
        })?;
        if !has_more.map_err(ResponseError::failed)? {
            break;
        }
    }
    Ok(())
}

/// Hands those shares to the gateways that were also unused at the previous search.
fn find_unused_shares(state: &mut State, previous: &mut HashSet<String>) {
    let used: HashSet<_> = state.shares.values().map(|(share, _)| &share.group).collect();
    let unused: HashSet<_> =
        state.share_groups.iter().filter(|group| !used.contains(group)).cloned().collect();
    state.unused_shares = unused.intersection(previous).cloned().collect();
    *previous = unused;
}
