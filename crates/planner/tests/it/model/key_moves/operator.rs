//! Operators that execute the planner's decisions as `members` does. One can stop at any request, or stall and continue
//! beside its successor.

use std::collections::BTreeMap;
use std::time::Duration;

use planner::observed::GroupState;
use planner::queue_lists::{BrokerGroup, ChangeKind, Decision, Hold, Input, ListChange};
use queue_list::{LayoutState, Phase};
use testkit::campaign::is_replay;

use super::Mutant;
use super::brokers::{Cluster, name};
use crate::model::Random;

const PAUSE_LEASE_S: i64 = 4;
const MAX_PAUSE_S: i64 = 10;

pub struct Operator {
    discovery_s: u64,
    executions: Vec<Execution>,
    pub moves: u32,
}

pub struct Execution {
    change: ListChange,
    started_at: i64,
    /// By broker group, once the consumer has caught up.
    consumed_ends: Option<BTreeMap<u32, u64>>,
    written: usize,
    stalled_until: Option<i64>,
}

impl Operator {
    pub fn new(discovery_s: u64) -> Operator {
        Operator { discovery_s, executions: Vec::new(), moves: 0 }
    }

    /// Returns whether there was nothing to do.
    pub fn tick(&mut self, cluster: &mut Cluster, random: &mut Random, faults: bool) -> Result<bool, String> {
        let mut is_idle = false;
        if self.executions.iter().all(|execution| execution.stalled_until.is_some()) {
            is_idle = self.plan(cluster)? && self.executions.is_empty();
        }

        self.executions.retain_mut(|execution| {
            let continues = execution.advance(cluster, random, faults);
            self.moves += u32::from(execution.change.kind == ChangeKind::Move && execution.is_done());
            continues
        });
        Ok(is_idle)
    }

    fn plan(&mut self, cluster: &mut Cluster) -> Result<bool, String> {
        let observed = cluster.observed();
        let groups = cluster.brokers.iter().map(|(index, broker)| {
            let is_active = broker.state == GroupState::Active;
            let has_producers = is_active || broker.has_producers;
            (
                *index,
                BrokerGroup {
                    name: name(*index),
                    state: broker.state,
                    has_producers,
                    is_writable: is_active,
                },
            )
        });
        let input = Input {
            groups: groups.collect(),
            observed: &observed,
            discovery_time: Duration::from_secs(self.discovery_s),
            ignore_idle_after: None,
            infers_order: true,
            now: cluster.now,
        };
        advance_groups(cluster, &input)?;

        let Some((_, decision)) = input.decide().pop() else { return Ok(true) };
        if let Decision::Change(mut change) = decision {
            if cluster.consumer_is_offline && change.closing_queues().next().is_some() {
                return Err(format!("{}: producers pause for an offline consumer", cluster.now));
            }
            if is_replay() {
                println!("{}: {}", cluster.now, change.reason);
            }
            mutate(&mut change, cluster.mutant, self.discovery_s);
            self.executions.push(Execution::new(change, cluster.now));
        }
        Ok(false)
    }
}

fn advance_groups(cluster: &mut Cluster, input: &Input) -> Result<(), String> {
    for index in input.groups.keys().copied() {
        let may_join =
            input.hold_on_joining(index).is_none() || cluster.is(Mutant::JoinsBeforeTheListIsFixed);
        let hold = input.hold_on_leaving(index).filter(|_| !cluster.is(Mutant::LeavesBeforeItsKeys));

        let broker = cluster.broker(index);
        match (broker.state, hold) {
            (GroupState::Joining, _) if may_join => broker.state = GroupState::Active,
            (GroupState::Joining, _) | (GroupState::Draining, Some(Hold::Unknown)) => {}
            (GroupState::Draining, None) => {
                if broker.topic.state.as_ref().is_some_and(|state| state.open_queues(None) > 0) {
                    return Err(format!("{} is read-only while it has keys", name(index)));
                }
                let was_read_only = !std::mem::take(&mut broker.has_producers);
                if was_read_only && broker.queues.iter().all(|queue| queue.unread_keys.is_empty()) {
                    cluster.brokers.remove(&index);
                }
            }
            _ => broker.has_producers = true,
        }
    }
    Ok(())
}

/// Turns a change into the one that a planner without a safety condition would make.
fn mutate(change: &mut ListChange, mutant: Option<Mutant>, discovery_s: u64) {
    let writes = &mut change.writes;
    let is_sealed = |state: &Option<LayoutState>| state.as_ref().is_some_and(LayoutState::is_sealed);

    match (mutant, change.kind) {
        (Some(Mutant::TrustsAnUnreplicatedSeal), _) => writes.retain(|write| write.expected != write.state),
        (Some(Mutant::WithdrawsOnlyOnSealedMasters), ChangeKind::Cancel)
            if is_sealed(&writes[0].expected) =>
        {
            writes.retain(|write| is_sealed(&write.expected));
            for write in writes.iter_mut() {
                write.state =
                    write.expected.clone().map(|sealed| LayoutState { phase: Phase::Stable, ..sealed });
            }
        }
        (Some(Mutant::PublishesWithoutSeals), ChangeKind::Move) => {
            for seal in Vec::from_iter(writes.extract_if(.., |write| is_sealed(&write.state))) {
                writes.iter_mut().find(|write| write.group == seal.group).unwrap().expected = seal.expected;
            }
        }
        _ => {}
    }

    for state in writes.iter_mut().filter_map(|write| write.state.as_mut()) {
        match (mutant, &mut state.phase) {
            (Some(Mutant::SkipsSettling), phase @ Phase::Settling { .. }) => *phase = Phase::Stable,
            (Some(Mutant::OpensQueuesThatConsumersDoNotKnow), Phase::Prepared { since, .. }) => {
                *since -= discovery_s as i64
            }
            (Some(Mutant::ReopensQueuesEarly), Phase::Prepared { since, .. }) if discovery_s == 0 => {
                *since -= 60
            }
            _ => {}
        }
    }
}

impl Execution {
    pub fn new(change: ListChange, now: i64) -> Execution {
        Execution { change, started_at: now, consumed_ends: None, written: 0, stalled_until: None }
    }

    /// Makes the requests of one second, and returns whether more follow.
    pub fn advance(&mut self, cluster: &mut Cluster, random: &mut Random, faults: bool) -> bool {
        if self.stalled_until.is_some_and(|until| cluster.now < until) {
            return true;
        }
        if self.consumed_ends.is_none() && !self.pause_and_check(cluster) {
            return cluster.now - self.started_at < MAX_PAUSE_S;
        }

        while !self.is_done() {
            if faults && random.one_in(8) {
                let longest = if random.one_in(4) { 25 } else { 4 };
                self.stalled_until = Some(cluster.now + 1 + random.below(longest) as i64);
                return true;
            }

            let write = &self.change.writes[self.written];
            let consumed_end = self.consumed_ends.as_ref().and_then(|ends| ends.get(&write.group)).copied();
            let is_acknowledged = !(faults && random.one_in(10));
            let is_applied = cluster.write(write, consumed_end, is_acknowledged);
            if is_replay() {
                let state = write.state.as_ref().map(LayoutState::attributes);
                println!("{}: applied {is_applied}, replicated {is_acknowledged}: {state:?}", cluster.now);
            }
            if !is_applied || !is_acknowledged {
                return false;
            }
            self.written += 1;
        }
        false
    }

    fn is_done(&self) -> bool {
        self.written == self.change.writes.len()
    }

    fn pause_and_check(&mut self, cluster: &mut Cluster) -> bool {
        let mut ends = BTreeMap::new();
        let mut is_consumed = true;
        for (index, ids) in self.change.closing_queues() {
            if !cluster.is_up(index) {
                return false;
            }

            let until = cluster.now + PAUSE_LEASE_S;
            let broker = cluster.broker(index);
            broker.pause = Some((ids.start, until));
            is_consumed &= ids.clone().all(|id| broker.queues[id as usize].unread_keys.is_empty());
            ends.insert(index, broker.end_of(ids));
        }

        self.consumed_ends = (is_consumed || cluster.is(Mutant::SealsUnconsumedQueues)).then_some(ends);
        self.consumed_ends.is_some()
    }
}
