//! Checks what consumers popped and acknowledged against the sends of a [`Ledger`]. Does no I/O. All times are Unix
//! milliseconds.

use std::collections::BTreeMap;

use super::Ledger;

/// Without replication, a kill may undo the acknowledgements of this last period.
pub const MAY_REPEAT_MS: i64 = 5_000;

/// What consumers did, by message id.
#[derive(Debug, Default)]
pub struct Pops {
    histories: BTreeMap<u64, History>,
    accepted: u64,
}

/// One delivery of a message.
#[derive(Debug, Clone, Copy)]
pub struct Delivery {
    pub popped_ms: i64,
    /// The store time, if it is a retry copy.
    pub copied_ms: Option<i64>,
    /// Absent if the consumer sent none, or the broker rejected it.
    pub ack: Option<Ack>,
}

/// An acknowledgement that the broker may have accepted.
#[derive(Debug, Clone, Copy)]
pub struct Ack {
    pub sent_ms: i64,
    /// Absent if the connection broke, so that the message may or may not be redelivered.
    pub accepted_ms: Option<i64>,
}

/// The period in which a broker was killed.
#[derive(Debug, Clone, Copy)]
pub struct Kill {
    pub alive_ms: i64,
    pub dead_ms: i64,
}

type History = Vec<Delivery>;

impl Pops {
    pub fn record(&mut self, id: u64, delivery: Delivery) {
        self.accepted += u64::from(delivery.ack.is_some_and(|ack| ack.accepted_ms.is_some()));
        self.histories.entry(id).or_default().push(delivery);
    }

    /// Returns the number of acknowledgements that the broker accepted.
    pub fn accepted(&self) -> u64 {
        self.accepted
    }

    /// Returns the acknowledged sends whose messages no consumer has acknowledged.
    pub fn unconsumed(&self, ledger: &Ledger) -> Vec<u64> {
        let is_consumed =
            |id: &u64| self.histories.get(id).is_some_and(|all| all.iter().any(|one| one.ack.is_some()));
        ledger.acknowledged_ids().into_iter().filter(|id| !is_consumed(id)).collect()
    }

    /// Describes each message that was popped after the response to its acknowledgement, which failover must prevent.
    pub fn repeats_after_ack(&self) -> Vec<String> {
        self.describe(|history| {
            history
                .iter()
                .filter_map(|one| one.ack?.accepted_ms)
                .any(|accepted_ms| accepted_ms < last_pop_ms(history))
        })
    }

    /// Describes each message that was popped again although no kill followed its acknowledgement within
    /// [`MAY_REPEAT_MS`]. A kill that follows a retry copy so closely also explains it, because it causes a second copy.
    pub fn repeats_without_kill(&self, kills: &[Kill]) -> Vec<String> {
        let is_killed_soon = |from_ms: i64, to_ms: i64| {
            let next = kills.iter().find(|kill| from_ms <= kill.dead_ms);
            next.is_some_and(|kill| kill.alive_ms - to_ms <= MAY_REPEAT_MS)
        };

        self.describe(|history| {
            let has_second_copy =
                history.iter().filter_map(|one| one.copied_ms).any(|ms| is_killed_soon(ms, ms));
            let earlier = history.iter().filter(|one| one.popped_ms < last_pop_ms(history));
            let mut acks = earlier.filter_map(|one| one.ack);
            !has_second_copy
                && acks.any(|ack| ack.accepted_ms.is_some_and(|ms| !is_killed_soon(ack.sent_ms, ms)))
        })
    }

    fn describe(&self, is_wrong: impl Fn(&History) -> bool) -> Vec<String> {
        let wrong = self.histories.iter().filter(|(_, history)| is_wrong(history));
        wrong.map(|(id, history)| format!("{id} came again: {history:?}")).collect()
    }
}

fn last_pop_ms(history: &History) -> i64 {
    history.iter().map(|delivery| delivery.popped_ms).max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    const UNACKED: Delivery = Delivery { popped_ms: 100, copied_ms: None, ack: None };
    const ACKED: Delivery = Delivery { ack: Some(Ack { sent_ms: 110, accepted_ms: Some(120) }), ..UNACKED };
    const UNKNOWN: Delivery = Delivery { ack: Some(Ack { sent_ms: 110, accepted_ms: None }), ..UNACKED };
    const AGAIN: Delivery = Delivery { popped_ms: 20_000, ..UNACKED };

    fn pops(history: &[Delivery]) -> Pops {
        let mut pops = Pops::default();
        history.iter().for_each(|delivery| pops.record(0, *delivery));
        pops
    }

    #[test]
    fn an_acknowledged_send_must_be_popped_and_acknowledged() {
        let ledger = crate::ledger::tests::ledger();

        assert_eq!(pops(&[]).unconsumed(&ledger), [0, 1]);
        assert_eq!(pops(&[UNACKED]).unconsumed(&ledger), [0, 1]);
        assert_eq!(pops(&[ACKED]).unconsumed(&ledger), [1]);
        assert_eq!(pops(&[UNKNOWN]).unconsumed(&ledger), [1]);
    }

    #[test]
    fn a_pop_after_an_accepted_acknowledgement_is_found() {
        let concurrent = Delivery { popped_ms: 115, ..UNACKED };
        let cases =
            [([ACKED, AGAIN], 1), ([ACKED, concurrent], 0), ([UNKNOWN, AGAIN], 0), ([UNACKED, AGAIN], 0)];
        for (history, expected) in cases {
            assert_eq!(pops(&history).repeats_after_ack().len(), expected, "{history:?}");
        }
    }

    #[test]
    fn only_a_kill_soon_after_the_acknowledgement_or_a_copy_explains_a_repeat() {
        let copy = Delivery { copied_ms: Some(9_000), ..AGAIN };
        let cases = [
            ([ACKED, AGAIN], 5_120, 0),
            ([ACKED, AGAIN], 5_121, 1),
            ([ACKED, AGAIN], 50, 1),
            ([ACKED, copy], 10_000, 0),
            ([ACKED, copy], 15_000, 1),
            ([UNKNOWN, AGAIN], 15_000, 0),
        ];
        for (history, alive_ms, expected) in cases {
            let kills = [Kill { alive_ms, dead_ms: alive_ms + 10 }];
            assert_eq!(pops(&history).repeats_without_kill(&kills).len(), expected, "{history:?}, {kills:?}");
        }
    }
}
