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
//!
//! `POP_SEEDS=10000` runs more seeds, `POP_SEED=7` just one.

use std::collections::BTreeMap;
use std::panic::catch_unwind;

use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::requests::PopMessage;
use store::disk::faulty::Fault;
use testkit::random::Random;

use crate::pop::rig::{self, Got, INVISIBLE_MS, QUEUES, Rig, request};

const GROUPS: [&str; 2] = ["Plain", "Orderly"];
const STEPS: usize = 150;

#[test]
fn whatever_happens_unacknowledged_messages_come_again_and_acknowledged_ones_do_not() {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let seeds = number("POP_SEED").map_or(0..number("POP_SEEDS").unwrap_or(100), |seed| seed..seed + 1);
    let failed: Vec<u64> = seeds.filter(|seed| catch_unwind(|| live(*seed)).is_err()).collect();
    assert!(failed.is_empty(), "{} lives failed, replay with POP_SEED=<seed>: {failed:?}", failed.len());
}

fn live(seed: u64) {
    let mut rig = Rig::new(&[("popInflightMessageThreshold", "6")]);
    for name in GROUPS {
        let group = SubscriptionGroupConfig {
            group_name: name.to_owned(),
            retry_max_times: i32::MAX,
            ..Default::default()
        };
        rig.broker.put_group(group).unwrap();
    }
    let mut life = Life { random: Random::new(seed), fates: BTreeMap::new(), handles: Vec::new(), floor: 0 };
    life.confirm(&rig);
    for id in 0..STEPS {
        rig.now += 2;
        rig = life.step(rig, id);
    }
    life.drain(rig);
}

/// The expected state of a message in one consumer group.
#[derive(Debug, Default)]
struct Fate {
    queue: u32,
    /// Physical offset of the end of its record.
    stored: u64,
    newest: Option<Got>,
    is_acked: bool,
    /// The log end needed for this state to survive a crash, or `u64::MAX` until the next checkpoint.
    saved: u64,
    /// The message may be redelivered at any time, because a crash lost state or an orderly pop undid its early
    /// acknowledgement.
    may_repeat: bool,
}

impl Fate {
    fn is_invisible(&self, now: i64) -> bool {
        !self.may_repeat
            && !self.is_acked
            && self.newest.as_ref().is_some_and(|got| !got.handle().is_expired(now))
    }

    fn is_held_by(&self, got: &Got) -> bool {
        self.newest.as_ref().is_some_and(|newest| newest.handle().popped_ms == got.handle().popped_ms)
    }
}

struct Life {
    random: Random,
    fates: BTreeMap<(String, usize), Fate>,
    handles: Vec<Got>,
    /// Minimum log end after a promotion.
    floor: u64,
}

impl Life {
    fn step(&mut self, mut rig: Rig, id: usize) -> Rig {
        match self.random.below(100) {
            0..18 => self.send(&rig, id),
            18..40 => {
                let group = GROUPS[self.random.below(2)];
                self.pop(&rig, group);
            }
            40..64 => self.use_handle(&rig),
            64..74 => self.advance(&mut rig),
            74..86 => self.save(&rig),
            86..90 => rig.broker.store.flush_now(),
            90..92 => {
                rig.disk.begin(Fault::NoSpace);
                self.advance(&mut rig);
                self.save(&rig);
                rig.disk.heal();
            }
            92..94 => self.start_over(&rig),
            _ => return self.crash(rig),
        }
        rig
    }

    fn send(&mut self, rig: &Rig, id: usize) {
        let queue = self.random.below(QUEUES as usize) as u32;
        rig.send(queue, id, "");
        let fate = || Fate { queue, stored: rig.broker.store.written(), ..Fate::default() };
        self.fates.extend(GROUPS.map(|group| ((group.to_owned(), id), fate())));
    }

    fn pop(&mut self, rig: &Rig, group: &'static str) -> Vec<Got> {
        let (order, max_msg_nums) = (group == "Orderly", 1 + self.random.below(4));
        let batch = rig.pop(&PopMessage { order, max_msg_nums, ..request(group) });
        assert!(batch.len() <= max_msg_nums as usize);
        for (place, got) in batch.iter().enumerate() {
            let fate = &self.fates[&(group.to_owned(), got.id)];
            assert!(
                fate.may_repeat || !(fate.is_acked || fate.is_invisible(rig.now)),
                "{got:?} came again: {fate:?}"
            );
            for ((_, id), other) in
                self.fates.iter().filter(|((g, _), f)| order && g == group && f.queue == fate.queue)
            {
                assert!(!other.is_invisible(rig.now), "{got:?} came while {other:?} is in flight");
                let is_ahead = other.is_acked || batch[..place].iter().any(|earlier| earlier.id == *id);
                assert!(*id >= got.id || is_ahead, "{got:?} has overtaken {id}");
            }
            let queue = fate.queue;
            for ((g, id), behind) in &mut self.fates {
                behind.may_repeat |=
                    order && g == group && behind.queue == queue && *id > got.id && behind.is_acked;
            }
        }
        batch.iter().for_each(|got| self.hold(got.clone()));
        batch
    }

    fn hold(&mut self, got: Got) {
        let fate = self.fates.get_mut(&(got.group.clone(), got.id)).unwrap();
        (fate.newest, fate.saved) = (Some(got.clone()), u64::MAX);
        self.handles.push(got);
    }

    fn use_handle(&mut self, rig: &Rig) {
        let Some(got) = self.random.one_of(&self.handles[self.handles.len().saturating_sub(8)..]) else {
            return;
        };
        if self.random.percent(70) {
            return self.ack(rig, &got);
        }
        let changed = rig.change(&got, self.random.below(2 * INVISIBLE_MS as usize) as i64, false);
        let fate = self.fates.get(&(got.group.clone(), got.id));
        match changed {
            None => assert!(
                !fate.is_some_and(|f| f.is_held_by(&got) && f.is_invisible(rig.now)),
                "{got:?} is refused"
            ),
            Some(new) => {
                assert!(fate.is_some_and(|f| f.may_repeat || f.is_held_by(&got)), "{got:?} is not void");
                self.hold(new);
            }
        }
    }

    fn ack(&mut self, rig: &Rig, got: &Got) {
        let is_accepted = rig.ack(got).is_ok();
        let Some(fate) = self.fates.get_mut(&(got.group.clone(), got.id)) else { return };
        assert!(is_accepted || !(fate.is_held_by(got) && fate.is_invisible(rig.now)), "{got:?} is refused");
        if is_accepted && !fate.is_acked && (fate.may_repeat || fate.is_held_by(got)) {
            (fate.is_acked, fate.saved) = (true, u64::MAX);
        }
    }

    fn advance(&mut self, rig: &mut Rig) {
        rig.advance(self.random.below(INVISIBLE_MS as usize) as i64);
        let expired =
            self.fates.values_mut().filter(|f| f.newest.is_some() && !f.is_acked && !f.is_invisible(rig.now));
        expired.for_each(|fate| fate.saved = u64::MAX);
    }

    fn save(&mut self, rig: &Rig) {
        if rig.save() {
            self.fates.values_mut().for_each(|fate| fate.saved = fate.saved.min(rig.broker.store.written()));
        }
        if self.random.percent(70) {
            rig.broker.tell_offsets();
            rig.broker.persist_offsets().unwrap();
        }
    }

    /// Deletes the topic, or resets the orderly group, which has no retry topic.
    fn start_over(&mut self, rig: &Rig) {
        if self.random.percent(30) {
            rig.broker.delete_topic("T").unwrap();
            rig.broker.put_topic(rig::topic()).unwrap();
            self.fates.clear();
        } else {
            rig.broker.reset_offsets("Orderly", "T", &[(0, 0)].into()).unwrap();
            self.handles.retain(|got| got.group != "Orderly");
            for (_, fate) in
                self.fates.iter_mut().filter(|((group, _), f)| group == "Orderly" && f.queue == 0)
            {
                *fate = Fate { stored: fate.stored, ..Fate::default() };
            }
        }
        self.confirm(rig);
    }

    /// Models that an acknowledged admin change has reached the slaves.
    fn confirm(&mut self, rig: &Rig) {
        rig.broker.store.flush_now();
        self.floor = rig.broker.store.written();
    }

    fn crash(&mut self, rig: Rig) -> Rig {
        let new = match self.random.below(3) {
            0 => rig.restart(None),
            1 => rig.restart(Some(self.random.bits())),
            _ => rig.promote(self.random.one_of(&rig.cuts(self.floor)).unwrap()),
        };
        let end = new.broker.store.written();
        self.fates.retain(|_, fate| fate.stored <= end);
        self.fates.values_mut().for_each(|fate| fate.may_repeat |= fate.saved > end);
        new
    }

    fn drain(&mut self, mut rig: Rig) {
        rig.advance(3 * INVISIBLE_MS);
        for group in GROUPS {
            while let batch @ [_, ..] = &self.pop(&rig, group)[..] {
                batch.iter().for_each(|got| self.ack(&rig, got));
            }
        }
        let lost: Vec<_> = self.fates.iter().filter(|(_, fate)| !fate.is_acked).collect();
        assert!(lost.is_empty(), "lost: {lost:?}");
    }
}
