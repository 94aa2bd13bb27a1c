//! Deletes the part of the log that its readers have released; see "Retention" in docs/operate/storage.md.
//!
//! Without `cleanFileForciblyEnable`, the store deletes nothing by itself. Each deletion directly follows a pass over all
//! readers, so a broker that has just started or was just promoted cannot act on an old or partial result. Only a master
//! knows all readers. It tells its slaves the result, also those whose disk is too full to replicate.

use std::io;
use std::ops::Range;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use protocol::bodies::disk_usage::Released;
use protocol::reasons::Holder;
use protocol::requests::SUBSCRIBER_EXPIRY;
use store::RoleGeneration;
use store::retention::Timing;
use tracing::debug;

use super::dead_letters::{self, Carry};
use super::mqtt;
use super::pop_state::checkpoint::snapshot_position;
use super::pop_state::safe_offset;
use super::subsystems::Subsystems;
use super::unread::{self, Unread};
use crate::catalog::handover::Fact;
use crate::catalog::tables::holds::Findings;
use crate::log::role::Role;

/// Maximum number of holders that a pass reports.
const MAX_OVERDUE: usize = 100;
/// How long a pass waits until the slaves have the copies of dead letters, and how often it looks.
const MAX_COPY_WAIT: Duration = Duration::from_secs(1);
const COPY_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// What a master remembers between passes. Its lock serializes them.
#[derive(Default)]
pub struct Passes(Mutex<Memory>);

#[derive(Default)]
struct Memory {
    generation: RoleGeneration,
    /// The time in which the JMS subscribers of the previous master report their positions. Set by the first pass.
    subscribers_due_ms: Option<Range<i64>>,
    /// The MQTT sessions of other broker groups have read the log before this physical offset.
    remote_end: u64,
    /// The dead letters before this physical offset have durable copies.
    carried_end: u64,
    /// The consumer group whose dead letters could not be copied.
    blocking_group: Option<String>,
}

/// Returns whether this broker or one of its slaves waits for a pass to free its disk.
pub fn is_urgent(subsystems: &Subsystems) -> bool {
    let store = &subsystems.store;
    let wanted_end = subsystems.holds.wanted_end();
    let is_wanted = |found: &Findings| wanted_end > found.released.consumed_end.max(store.begin());
    store.needs_space() || subsystems.holds.findings(store).is_some_and(|found| is_wanted(&found))
}

/// Deletes what may be deleted now. The caller must know that the tables lack no entries. Blocks on disk I/O.
pub fn run(subsystems: &Subsystems, passes: &Passes, timing: Timing, now_ms: i64) -> io::Result<()> {
    let store = &subsystems.store;
    let mut memory = passes.0.lock();
    let keeps_unread = store.keeps_unread();

    let released = match subsystems.role.current() {
        Role::Master(_) if keeps_unread => release_on_master(subsystems, &mut memory, timing, now_ms)?,
        role => {
            subsystems.holds.clear();
            store.explain_fullness(String::new());
            match role {
                Role::Slave(link) => link.released(),
                Role::Idle if keeps_unread => Released::before(subsystems.holds.standby_start()),
                Role::Master(_) | Role::Idle => Released::default(),
            }
        }
    };

    let is_left_to_broker = keeps_unread && released.expirable_end > store.begin();
    if is_left_to_broker || timing == Timing::Now || store.needs_space() {
        store.remove_released(now_ms, released, timing);
    }
    Ok(())
}

fn release_on_master(
    subsystems: &Subsystems,
    memory: &mut Memory,
    timing: Timing,
    now_ms: i64,
) -> io::Result<Released> {
    let store = &subsystems.store;
    let generation = store.role_generation();
    if memory.generation != generation {
        *memory = Memory { generation, ..Memory::default() };
    }

    if awaits_subscribers(subsystems, memory, now_ms) {
        store.explain_fullness(
            "JMS subscribers have yet to report their positions to the new master".to_owned(),
        );
        return Ok(Released::default());
    }

    // Read first, so that messages that arrive during the pass come after it.
    let end = store.segment_start(store.readable_end());
    if end == 0 {
        return Ok(Released::default());
    }

    let mut survey = unread::survey(subsystems, now_ms)?;
    survey.awaited.extend(remote_sessions(subsystems, memory, end));

    // The snapshot has the acknowledgements that are ahead of a group's offset.
    let is_popped = subsystems.pop.state(subsystems).is_ok_and(|state| !state.is_empty());
    let snapshot = if is_popped { snapshot_position(store)? } else { None };
    let expirable_end = survey.awaited.iter().map(|unread| unread.physical).fold(end, u64::min);
    let unexpired = survey.unexpired.iter().map(|unread| unread.physical).chain(snapshot);
    let by_readers = Released { consumed_end: unexpired.fold(expirable_end, u64::min), expirable_end };

    let first_letter = carry_dead_letters(subsystems, memory, by_readers, timing, now_ms)?;
    let released = first_letter.map_or(by_readers, |physical| by_readers.up_to(physical));
    let blocked = first_letter.zip(memory.blocking_group.clone());
    survey
        .awaited
        .extend(blocked.map(|(physical, group)| Unread { physical, holder: Holder::DeadLetters { group } }));
    survey.awaited.sort();

    // After a crash or a failover, older offsets would point at deleted messages, which would count as lost.
    subsystems.replicate_offsets();
    if let Err(e) = subsystems.persist_offsets() {
        debug!("deleting consumed messages before their offsets are written: {e}");
    }

    let oldest_end = store.begin().max(store.segment_start(released.consumed_end)) + store.segment_bytes();
    let mut causes = survey.awaited.first().into_iter().chain(&survey.unexpired);
    let cause = causes.find(|unread| unread.physical < oldest_end.min(end));
    store
        .explain_fullness(cause.map(|it| format!("{}, or expand the volume", it.holder)).unwrap_or_default());

    // That another broker group does not respond has its own condition.
    let expired_end = store.expired_end(now_ms);
    let overdue =
        survey.awaited.into_iter().filter(|it| it.physical < expired_end && it.holder != Holder::Unknown);
    // In a short log, readers are near the end without having read anything.
    let has_passed_segment = by_readers.consumed_end >= store.segment_bytes();
    let findings = Findings {
        released,
        is_consumed: has_passed_segment && by_readers.consumed_end + store.segment_bytes() >= end,
        overdue: overdue.map(|it| it.holder).chain(survey.overdue_in_archive).take(MAX_OVERDUE).collect(),
        held_in_archive: survey.held_in_archive,
    };
    subsystems.holds.publish(generation, findings);

    // A broker that has lost its role meanwhile may have seen only a part of the readers.
    Ok(if generation == store.role_generation() { released } else { Released::default() })
}

/// Returns whether subscribers of the previous master may be unknown here, and tells the next master about the present ones.
fn awaits_subscribers(subsystems: &Subsystems, memory: &mut Memory, now_ms: i64) -> bool {
    let due_ms = memory.subscribers_due_ms.get_or_insert_with(|| {
        let wait = Fact::HasSubscribers.get(subsystems).map_or(Duration::ZERO, |_| SUBSCRIBER_EXPIRY);
        now_ms..now_ms + wait.as_millis() as i64
    });

    // A clock that is set back must not prolong the wait.
    let is_waiting = due_ms.contains(&now_ms);
    let has_any = is_waiting || !subsystems.subscribers.is_empty();
    Fact::HasSubscribers.set(subsystems, has_any.then_some(""));
    is_waiting
}

/// Returns what the MQTT sessions that another broker group stores have yet to read.
fn remote_sessions(subsystems: &Subsystems, memory: &mut Memory, end: u64) -> Option<Unread> {
    let is_alone = subsystems.live.load().name_servers.is_empty();
    let (physical, holder) = match subsystems.mqtt.remote_unread() {
        mqtt::Unread::Unknown if !is_alone => (memory.remote_end, Holder::Unknown),
        mqtt::Unread::Unknown | mqtt::Unread::Nothing => (end, Holder::Unknown),
        mqtt::Unread::From(physical, holder) => (physical, holder),
    };

    memory.remote_end = physical;
    (physical < end).then_some(Unread { physical, holder })
}

/// Copies the dead letters out of the segments that this broker or a slave would delete now. Returns the physical offset
/// of the first one that has no durable copy.
fn carry_dead_letters(
    subsystems: &Subsystems,
    memory: &mut Memory,
    by_readers: Released,
    timing: Timing,
    now_ms: i64,
) -> io::Result<Option<u64>> {
    let store = &subsystems.store;
    // A failure is repeated at any hour, so that its warning ends with its cause.
    let timing = if memory.blocking_group.is_some() { Timing::Now } else { timing };
    let for_slaves = store.segment_start(subsystems.holds.take_wanted_end().min(by_readers.consumed_end));
    let end = store.removable_end(now_ms, by_readers, timing).max(for_slaves);

    let first = dead_letters::first_to_carry(subsystems, memory.carried_end)?;
    if first.is_none_or(|first| first >= end) {
        memory.blocking_group = None;
        return Ok(first);
    }

    memory.blocking_group = match dead_letters::carry(subsystems, memory.generation, end)? {
        Carry::Blocked { group } => Some(group),
        Carry::Done => None,
    };
    if memory.blocking_group.is_none() && make_durable(subsystems) {
        memory.carried_end = end;
    }
    dead_letters::first_to_carry(subsystems, memory.carried_end)
}

/// Returns whether the log so far has become safe from a power loss and a failover.
fn make_durable(subsystems: &Subsystems) -> bool {
    let end = subsystems.store.written();
    subsystems.store.flush_now();

    let began = Instant::now();
    while safe_offset(subsystems) < end && began.elapsed() < MAX_COPY_WAIT {
        std::thread::sleep(COPY_POLL_INTERVAL);
    }
    safe_offset(subsystems) >= end
}
