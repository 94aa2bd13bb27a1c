//! Randomized model test of a plain and an orderly consumer group. The broker is killed, loses power, runs out of disk
//! space, or is replaced by one whose log ends after any record. Offsets are reset and the topic is deleted.
//!
//! - A message that was never acknowledged with its newest handle is eventually delivered.
//! - An acknowledged or invisible message is not delivered, and an unexpired handle is accepted, unless a crash
//!   occurred before the next checkpoint.
//! - The orderly group has one batch in flight per queue, and gets no message before the earlier ones are acknowledged.
//!   When a message is redelivered, so are those after it.
//!
//! | Injected bug | Runs of 100 that detect it |
//! |---|---|
//! | the consumer offset passes a gap | 63 |
//! | the consumer offset moves before the log is flushed | 12 |
//! | an old handle acknowledges | 27 |
//! | an orderly pop does not wait for the batch before it | 96 |
//! | a message is completed although its retry copy was not stored | 24 |
//! | a checkpoint omits changes to older in-flight messages | 39 |
//! | no snapshot follows a checkpoint that failed | 11 |
//! | checkpoints are not read | 84 |
//! | a queue's POP state survives a reset | 26 |

use std::collections::BTreeMap;

use broker::messaging::consumption::cascade;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::requests::PopMessage;
use store::disk::faulty::Fault;
use testkit::campaign::Seeds;
use testkit::random::Random;

use crate::pop::fixture::{self, Delivery, Fixture, INVISIBLE_MS, QUEUES, request};

const GROUPS: [&str; 2] = ["Plain", "Orderly"];
const STEPS: usize = 150;

#[test]
fn random_faults_redeliver_unacknowledged_messages_and_no_acknowledged_ones() {
    Seeds::new(0..100, 3_000).run(run_seed);
}

fn run_seed(seed: u64) {
    let mut fixture = Fixture::new(&[("popInflightMessageThreshold", "6")]);
    for name in GROUPS {
        let group = SubscriptionGroupConfig {
            group_name: name.to_owned(),
            retry_max_times: i32::MAX,
            ..Default::default()
        };
        fixture.broker.put_group(group).unwrap();
    }
    let mut model =
        Model { random: Random::new(seed), states: BTreeMap::new(), handles: Vec::new(), min_log_end: 0 };
    model.confirm(&fixture);
    for id in 0..STEPS {
        fixture.now += 2;
        fixture = model.step(fixture, id);
    }
    model.drain(fixture);
}

/// The expected state of a message in one consumer group.
#[derive(Debug, Default)]
struct MessageState {
    queue: u32,
    /// Physical offset of the end of its record.
    stored: u64,
    newest: Option<Delivery>,
    is_acked: bool,
    /// The log end needed for this state to survive a crash, or `u64::MAX` until the next checkpoint.
    saved: u64,
    /// The message may be redelivered at any time, because a crash lost state or an orderly pop undid its early
    /// acknowledgement.
    may_repeat: bool,
}

impl MessageState {
    fn is_invisible(&self, now: i64) -> bool {
        !self.may_repeat
            && !self.is_acked
            && self.newest.as_ref().is_some_and(|got| !got.handle().is_expired(now))
    }

    fn is_held_by(&self, got: &Delivery) -> bool {
        self.newest.as_ref().is_some_and(|newest| newest.handle().popped_ms == got.handle().popped_ms)
    }
}

struct Model {
    random: Random,
    states: BTreeMap<(String, usize), MessageState>,
    handles: Vec<Delivery>,
    /// Minimum log end after a promotion.
    min_log_end: u64,
}

impl Model {
    fn step(&mut self, mut fixture: Fixture, id: usize) -> Fixture {
        match self.random.below(100) {
            0..18 => self.send(&fixture, id),
            18..40 => {
                let group = GROUPS[self.random.below(2)];
                self.pop(&fixture, group);
            }
            40..64 => self.use_handle(&fixture),
            64..74 => self.advance(&mut fixture),
            74..86 => self.save(&fixture),
            86..90 => fixture.broker.store.flush_now(),
            90..92 => {
                fixture.disk.begin(Fault::NoSpace);
                self.advance(&mut fixture);
                self.save(&fixture);
                fixture.disk.heal();
            }
            92..94 => self.delete_or_reset(&fixture),
            _ => return self.crash(fixture),
        }
        fixture
    }

    fn send(&mut self, fixture: &Fixture, id: usize) {
        let queue = self.random.below(QUEUES as usize) as u32;
        fixture.send(queue, id, "");
        let state =
            || MessageState { queue, stored: fixture.broker.store.written(), ..MessageState::default() };
        self.states.extend(GROUPS.map(|group| ((group.to_owned(), id), state())));
    }

    fn pop(&mut self, fixture: &Fixture, group: &'static str) -> Vec<Delivery> {
        let (order, max_msg_nums) = (group == "Orderly", 1 + self.random.below(4));
        let batch = fixture.pop(&PopMessage { order, max_msg_nums, ..request(group) });
        assert!(batch.len() <= max_msg_nums as usize);
        for (place, got) in batch.iter().enumerate() {
            let state = &self.states[&(group.to_owned(), got.id)];
            assert!(
                state.may_repeat || !(state.is_acked || state.is_invisible(fixture.now)),
                "{got:?} came again: {state:?}"
            );
            for ((_, id), other) in
                self.states.iter().filter(|((g, _), f)| order && g == group && f.queue == state.queue)
            {
                assert!(!other.is_invisible(fixture.now), "{got:?} came while {other:?} is in flight");
                let is_ahead = other.is_acked || batch[..place].iter().any(|earlier| earlier.id == *id);
                assert!(*id >= got.id || is_ahead, "{got:?} has overtaken {id}");
            }
            let queue = state.queue;
            for ((g, id), behind) in &mut self.states {
                behind.may_repeat |=
                    order && g == group && behind.queue == queue && *id > got.id && behind.is_acked;
            }
        }
        batch.iter().for_each(|got| self.hold(got.clone()));
        batch
    }

    fn hold(&mut self, got: Delivery) {
        let state = self.states.get_mut(&(got.group.clone(), got.id)).unwrap();
        (state.newest, state.saved) = (Some(got.clone()), u64::MAX);
        self.handles.push(got);
    }

    fn use_handle(&mut self, fixture: &Fixture) {
        let Some(got) = self.random.one_of(&self.handles[self.handles.len().saturating_sub(8)..]) else {
            return;
        };
        if self.random.percent(70) {
            return self.ack(fixture, &got);
        }
        let changed = fixture.change(&got, self.random.below(2 * INVISIBLE_MS as usize) as i64, false);
        let state = self.states.get(&(got.group.clone(), got.id));
        match changed {
            None => assert!(
                !state.is_some_and(|f| f.is_held_by(&got) && f.is_invisible(fixture.now)),
                "{got:?} is rejected"
            ),
            Some(new) => {
                assert!(
                    state.is_some_and(|f| f.may_repeat || f.is_held_by(&got)),
                    "{got:?} was not invalidated"
                );
                self.hold(new);
            }
        }
    }

    fn ack(&mut self, fixture: &Fixture, got: &Delivery) {
        let is_accepted = fixture.ack(got).is_ok();
        let Some(state) = self.states.get_mut(&(got.group.clone(), got.id)) else { return };
        assert!(
            is_accepted || !(state.is_held_by(got) && state.is_invisible(fixture.now)),
            "{got:?} is rejected"
        );
        if is_accepted && !state.is_acked && (state.may_repeat || state.is_held_by(got)) {
            (state.is_acked, state.saved) = (true, u64::MAX);
        }
    }

    fn advance(&mut self, fixture: &mut Fixture) {
        fixture.advance(self.random.below(INVISIBLE_MS as usize) as i64);
        let expired = self
            .states
            .values_mut()
            .filter(|f| f.newest.is_some() && !f.is_acked && !f.is_invisible(fixture.now));
        expired.for_each(|state| state.saved = u64::MAX);
    }

    fn save(&mut self, fixture: &Fixture) {
        if fixture.save() {
            self.states
                .values_mut()
                .for_each(|state| state.saved = state.saved.min(fixture.broker.store.written()));
        }
        if self.random.percent(70) {
            fixture.broker.replicate_offsets();
            fixture.broker.persist_offsets().unwrap();
        }
    }

    /// Deletes the topic, or resets the orderly group, which has no retry topic.
    fn delete_or_reset(&mut self, fixture: &Fixture) {
        if self.random.percent(30) {
            cascade::delete_topic(&fixture.broker.consumption_context, "T").unwrap();
            fixture.broker.put_topic(fixture::topic()).unwrap();
            self.states.clear();
        } else {
            cascade::reset_offsets(&fixture.broker.consumption_context, "Orderly", "T", &[(0, 0)].into())
                .unwrap();
            self.handles.retain(|got| got.group != "Orderly");
            for (_, state) in
                self.states.iter_mut().filter(|((group, _), f)| group == "Orderly" && f.queue == 0)
            {
                *state = MessageState { stored: state.stored, ..MessageState::default() };
            }
        }
        self.confirm(fixture);
    }

    /// Models that an acknowledged admin change has reached the slaves.
    fn confirm(&mut self, fixture: &Fixture) {
        fixture.broker.store.flush_now();
        self.min_log_end = fixture.broker.store.written();
    }

    fn crash(&mut self, fixture: Fixture) -> Fixture {
        let new = match self.random.below(3) {
            0 => fixture.restart(None),
            1 => fixture.restart(Some(self.random.bits())),
            _ => fixture.promote(self.random.one_of(&fixture.cuts(self.min_log_end)).unwrap()),
        };
        let end = new.broker.store.written();
        self.states.retain(|_, state| state.stored <= end);
        self.states.values_mut().for_each(|state| state.may_repeat |= state.saved > end);
        new
    }

    fn drain(&mut self, mut fixture: Fixture) {
        fixture.advance(3 * INVISIBLE_MS);
        for group in GROUPS {
            while let batch @ [_, ..] = &self.pop(&fixture, group)[..] {
                batch.iter().for_each(|got| self.ack(&fixture, got));
            }
        }
        let lost: Vec<_> = self.states.iter().filter(|(_, state)| !state.is_acked).collect();
        assert!(lost.is_empty(), "lost: {lost:?}");
    }
}
