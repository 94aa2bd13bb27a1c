//! Simulated master: connects the production `SyncSet` to replication streams, controller responses and pending sends.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use broker::cluster::role::controller_mode::history;
use broker::cluster::role::controller_mode::standing::{advance_set, inform_set};
use broker::log::role::failover::Accepted;
use protocol::bodies::failover::{Assignment, MemberId};
use replication::sync_set::{LocalOffsets, SetChange, SyncSet};
use replication::wire::Hello;
use store::Epoch;

use crate::ledger::{Checked, Failure, ensure};
use crate::log::{Log, whole};
use crate::mutants::Mutant;
use crate::network::{Message, ToMaster, ToSlave};
use crate::slave::IDLE_TIMEOUT_MS;
use crate::world::Env;

/// Maximum frame size in bytes. Small, so that catching up takes a while.
const MAX_FRAME_BYTES: usize = 400;
const HEARTBEAT_MS: u64 = 500;

pub struct Master {
    id: MemberId,
    pub set: SyncSet,
    /// The latest assignment of its epoch, as a mutant may have falsified it.
    latest: Accepted,
    streams: BTreeMap<u64, Stream>,
    /// Records awaiting acknowledgement: end offset, and the topic created, if any.
    pending_acks: VecDeque<(u64, Option<u64>)>,
    /// Number of sync state set versions forged by a mutant.
    forged: u64,
}

struct Stream {
    hello: Hello,
    sent: u64,
    reported: u64,
    sent_at: u64,
    heard_at: u64,
}

impl Master {
    pub fn begin(id: MemberId, epoch: u64, log: &mut Log, env: &mut Env) -> Result<Master, Failure> {
        if env.breaks(Mutant::NewMasterCutsToFlushed) {
            log.truncate(log.store.flushed_offset(), env)?;
        }
        let mut epoch = Epoch { epoch, begin: log.end() };
        let recorded = log.store.record_epoch(epoch);
        // The store rejects starting an epoch twice, which would hide this mutant.
        if !env.breaks(Mutant::ElectsAnIdNotALife) {
            recorded?;
        }
        if env.breaks(Mutant::LevelWithoutEpochBegin) {
            epoch.begin = 0;
        }
        let set = SyncSet::new(id, epoch, env.clock(id));
        Ok(Master {
            id,
            set,
            latest: Accepted { assignment: Arc::new(Assignment::default()), sent: env.clock(id) },
            streams: BTreeMap::new(),
            pending_acks: VecDeque::new(),
            forged: 0,
        })
    }

    pub fn on_assignment(&mut self, mut accepted: Accepted, env: &Env) {
        let assignment = Arc::make_mut(&mut accepted.assignment);
        match env.mutant {
            Some(Mutant::AnyAnswerEndsAnAddition) => self.forged += 1,
            Some(Mutant::AloneWithoutALease) => assignment.policy.replicas = 1,
            Some(Mutant::LeaseCountsFromTheAnswer) => accepted.sent = env.clock(self.id),
            _ => {}
        }
        assignment.group.version += self.forged;
        inform_set(&mut self.set, &accepted);
        self.latest = accepted;
    }

    pub fn request_set_change(&mut self, env: &Env) -> Option<SetChange> {
        let now = env.clock(self.id);
        let mut change = match env.mutant {
            Some(Mutant::AdditionCountsWhenGranted) => self.set.decide_change(now),
            Some(Mutant::AddsWhoIsBehind) => self.set.propose_change(now).or_else(|| self.add_any_member()),
            _ => self.set.propose_change(now),
        }?;
        change.version -= self.forged;
        if env.breaks(Mutant::RemovalCountsBeforeItIsGranted) && change.caught_up.is_empty() {
            self.forged += 1;
            let assignment = Arc::make_mut(&mut self.latest.assignment);
            assignment.group.version += 1;
            assignment.group.set = change.set.clone();
            inform_set(&mut self.set, &self.latest);
        }
        Some(change)
    }

    fn add_any_member(&self) -> Option<SetChange> {
        let mut group = self.latest.assignment.group.clone();
        let hello = self.streams.values().find(|stream| group.set.insert(stream.hello.member))?.hello;
        Some(SetChange {
            epoch: group.epoch,
            version: group.version,
            set: group.set,
            caught_up: vec![(hello.member, hello.incarnation)],
        })
    }

    pub fn on_appended(&mut self, topic: Option<u64>, log: &Log, env: &mut Env) -> Checked {
        if topic.is_some() && env.breaks(Mutant::TopicAnsweredWithoutCopies) {
            env.ledger.on_acknowledged(self.id, self.set.epoch(), &log.bytes, topic)?;
        }
        self.pending_acks.push_back((log.end(), topic));
        Ok(())
    }

    pub fn on_message(
        &mut self,
        from: MemberId,
        connection: u64,
        message: ToMaster,
        log: &Log,
        env: &mut Env,
    ) {
        let (epoch, now) = (self.set.epoch(), env.clock(self.id));
        match (message, self.streams.get_mut(&connection)) {
            (ToMaster::Join { end }, _) => {
                if env.breaks(Mutant::AcksOfAnyEpoch) {
                    self.set.on_connect(connection, Hello { member: from, incarnation: 0, epoch }, end, now);
                }
                let joined = ToSlave::Joined { epoch, history: history(&log.store) };
                env.send(self.id, from, Message::ToSlave(connection, joined));
            }
            (ToMaster::Hello(hello, end), _) if hello.epoch == epoch && end <= log.end() => {
                self.set.on_connect(connection, hello, end, now);
                self.streams.insert(
                    connection,
                    Stream { hello, sent: end, reported: end, sent_at: 0, heard_at: env.now },
                );
            }
            (ToMaster::Report(end), Some(stream)) if end <= stream.sent => {
                (stream.reported, stream.heard_at) = (end, env.now);
                self.set.on_report(connection, end, now);
            }
            _ => {
                self.streams.remove(&connection);
                self.set.on_close(connection);
                env.send(self.id, from, Message::ToSlave(connection, ToSlave::Close));
            }
        }
    }

    /// Returns the change of the sync state set that the master wants.
    pub fn on_tick(&mut self, env: &Env) -> Option<SetChange> {
        for (connection, _) in
            self.streams.extract_if(.., |_, stream| env.now > stream.heard_at + IDLE_TIMEOUT_MS)
        {
            self.set.on_close(connection);
        }
        advance_set(&mut self.set, Some(&self.latest), env.clock(self.id))
    }

    /// Runs after every event: advances the confirm offset, acknowledges sends and replicates the log.
    pub fn advance(&mut self, log: &Log, env: &mut Env) -> Checked {
        let own = LocalOffsets { written: log.end(), stored: log.stored(env) };
        let mut confirmed = self.set.confirm(own, env.clock(self.id));
        if env.breaks(Mutant::FloorIsEnoughToAcknowledge) {
            let mut ends: Vec<_> =
                self.streams.values().map(|stream| stream.reported).chain([own.stored]).collect();
            ends.sort_unstable();
            confirmed = ends.into_iter().nth_back(env.setup.policy.min_in_sync - 1).unwrap_or(0);
        }
        log.confirm(confirmed);
        while let Some((end, topic)) = self.pending_acks.pop_front_if(|(end, _)| *end <= confirmed) {
            let in_sync = self.latest.assignment.group.set.len();
            ensure(in_sync >= env.setup.policy.min_in_sync, || {
                format!("member {} acknowledges with only {in_sync} in the set", self.id)
            })?;
            if in_sync == 1 {
                env.ledger.check_not_replaced(self.id, self.set.epoch())?;
            }
            env.ledger.on_acknowledged(self.id, self.set.epoch(), &log.bytes[..end as usize], topic)?;
            env.counts.acknowledged += 1;
        }
        for (connection, stream) in &mut self.streams {
            let rest = &log.bytes[stream.sent as usize..];
            let has_room = stream.sent < stream.reported + MAX_FRAME_BYTES as u64;
            if has_room && !rest.is_empty() || env.now >= stream.sent_at + HEARTBEAT_MS {
                let (at, mut bytes) = (stream.sent, whole(&rest[..rest.len().min(MAX_FRAME_BYTES)]).to_vec());
                // What is damaged cannot be sent before it is repaired.
                let end = at + bytes.len() as u64;
                if log.store.damaged().iter().any(|range| range.start < end && at < range.end) {
                    bytes.clear();
                }
                if bytes.is_empty() && env.now < stream.sent_at + HEARTBEAT_MS {
                    continue;
                }
                (stream.sent, stream.sent_at) = (at + bytes.len() as u64, env.now);
                env.send(
                    self.id,
                    stream.hello.member,
                    Message::ToSlave(*connection, ToSlave::Frame { at, bytes, confirmed }),
                );
            }
        }
        Ok(())
    }

    pub fn close(&self, env: &mut Env) {
        for (connection, stream) in &self.streams {
            env.send(self.id, stream.hello.member, Message::ToSlave(*connection, ToSlave::Close));
        }
    }
}
