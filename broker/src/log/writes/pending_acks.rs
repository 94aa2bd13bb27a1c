//! Queue of a connection's responses that await their acknowledgement conditions. They are normally released in arrival
//! order. After a settings change a later one may be due first, and is then released first.

use std::collections::VecDeque;
use std::time::Instant;

use protocol::codes::ResponseCode;

use crate::log::writes::acks::{AckCondition, Decision, Watermarks};

/// Responses that await acknowledgement. `T` is the payload needed to respond.
pub struct PendingAcks<T> {
    queue: VecDeque<(AckCondition, T)>,
    /// Whether no entry can be due before its predecessor, so that only the first needs checking.
    in_order: bool,
}

impl<T> Default for PendingAcks<T> {
    fn default() -> Self {
        PendingAcks { queue: VecDeque::new(), in_order: true }
    }
}

impl<T> PendingAcks<T> {
    /// Queues a response with its condition.
    pub fn push(&mut self, condition: AckCondition, item: T) {
        self.in_order = self.in_order && self.queue.back().is_none_or(|(last, _)| condition.follows(last));
        self.queue.push_back((condition, item));
    }

    /// Limits all deadlines to `latest`, keeping the order.
    pub fn cap_deadlines(&mut self, latest: Instant) {
        self.queue.iter_mut().for_each(|(condition, _)| condition.cap_deadline(latest));
    }

    /// Removes the first response that is due and returns it with its code.
    pub fn pop(
        &mut self,
        watermarks: impl Fn(&AckCondition) -> Watermarks,
        now: Instant,
    ) -> Option<(ResponseCode, T)> {
        let candidates = if self.in_order { 1 } else { self.queue.len() };
        let due = self.queue.iter().take(candidates).enumerate().find_map(|(at, (condition, _))| {
            match condition.decide(watermarks(condition), now) {
                Decision::Respond(code) => Some((at, code)),
                Decision::Wait(_) => None,
            }
        });
        let (at, code) = due?;
        let (_, item) = self.queue.remove(at)?;

        if !self.in_order {
            let pairs = std::iter::zip(&self.queue, self.queue.iter().skip(1));
            self.in_order = pairs.into_iter().all(|((earlier, _), (later, _))| later.follows(earlier));
        }
        Some((code, item))
    }

    /// Returns when [`PendingAcks::pop`] next yields a response if the log makes no progress.
    pub fn deadline(
        &self,
        watermarks: impl Fn(&AckCondition) -> Watermarks,
        now: Instant,
    ) -> Option<Instant> {
        let candidates = if self.in_order { 1 } else { self.queue.len() };
        let deadline = |(condition, _): &(AckCondition, T)| match condition.decide(watermarks(condition), now)
        {
            Decision::Respond(_) => now,
            Decision::Wait(until) => until,
        };
        self.queue.iter().take(candidates).map(deadline).min()
    }

    /// Returns whether any response may be waiting for a flush.
    pub fn waits_for_flush(&self) -> bool {
        self.queue.front().is_some_and(|(first, _)| first.flush.is_some() || !self.in_order)
    }

    /// Returns whether any response may be waiting for replication.
    pub fn waits_for_slaves(&self) -> bool {
        self.queue.front().is_some_and(|(first, _)| first.replication.is_some() || !self.in_order)
    }

    /// Returns whether any response may require a number of replicas other than `members`.
    pub fn waits_for_other_replica_count(&self, members: usize) -> bool {
        self.waits_for_slaves()
            && (!self.in_order
                || self.queue.front().is_some_and(|(first, _)| !first.matches_replicas(members)))
    }

    /// Returns whether no response is waiting.
    pub fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::writes::acks::{OffsetDeadline, ReplicationCondition};
    use std::time::Duration;
    use store::RoleGeneration;

    struct Fixture {
        start: Instant,
        waiting: PendingAcks<&'static str>,
    }

    impl Fixture {
        fn new() -> Fixture {
            Fixture { start: Instant::now(), waiting: PendingAcks::default() }
        }

        fn at(&self, secs: u64) -> Instant {
            self.start + Duration::from_secs(secs)
        }

        fn flush(&mut self, item: &'static str, offset: u64, secs: u64) {
            let due = OffsetDeadline { offset, deadline: self.at(secs) };
            self.waiting.push(
                AckCondition { generation: RoleGeneration::default(), flush: Some(due), replication: None },
                item,
            );
        }

        fn copies(&mut self, item: &'static str, offset: u64, secs: u64) {
            let due = OffsetDeadline { offset, deadline: self.at(secs) };
            let replication = Some(ReplicationCondition { members: 2, due });
            self.waiting
                .push(AckCondition { generation: RoleGeneration::default(), flush: None, replication }, item);
        }

        /// Returns the responses that are due, and the deadline of the next one.
        fn release(
            &mut self,
            flushed: u64,
            replicated: u64,
            secs: u64,
        ) -> (Vec<(&'static str, ResponseCode)>, Option<u64>) {
            let (now, watermarks) =
                (self.at(secs), |_: &AckCondition| Watermarks { flushed, replicated, is_final: false });
            let mut released = Vec::new();
            while let Some((code, item)) = self.waiting.pop(watermarks, now) {
                released.push((item, code));
            }
            let next = self.waiting.deadline(watermarks, now);
            (released, next.map(|at| at.duration_since(self.start).as_secs()))
        }
    }

    #[test]
    fn responses_of_the_same_kind_are_released_in_order() {
        let mut fixture = Fixture::new();
        fixture.flush("a", 10, 5);
        fixture.flush("b", 20, 6);
        fixture.flush("c", 30, 7);
        assert!(fixture.waiting.waits_for_flush() && !fixture.waiting.waits_for_slaves());
        assert_eq!(fixture.release(5, 0, 0), (vec![], Some(5)));
        let done = vec![("a", ResponseCode::SUCCESS), ("b", ResponseCode::SUCCESS)];
        assert_eq!(fixture.release(20, 0, 0), (done, Some(7)));
        assert_eq!(fixture.release(20, 0, 7), (vec![("c", ResponseCode::FLUSH_DISK_TIMEOUT)], None));
        assert!(fixture.waiting.is_empty() && !fixture.waiting.waits_for_flush());
    }

    #[test]
    fn response_is_not_delayed_by_replication_of_an_earlier_one() {
        let mut fixture = Fixture::new();
        fixture.copies("slaves", 10, 60);
        fixture.flush("flush", 20, 5);
        fixture.flush("late flush", 30, 6);
        assert!(fixture.waiting.waits_for_flush() && fixture.waiting.waits_for_slaves());
        assert_eq!(fixture.release(20, 0, 1), (vec![("flush", ResponseCode::SUCCESS)], Some(6)));
        assert_eq!(fixture.release(20, 0, 6).0, [("late flush", ResponseCode::FLUSH_DISK_TIMEOUT)]);
        assert!(!fixture.waiting.waits_for_flush(), "one kind is left");
        assert_eq!(fixture.release(20, 10, 6), (vec![("slaves", ResponseCode::SUCCESS)], None));
    }

    #[test]
    fn a_shorter_timeout_set_later_is_kept() {
        let mut fixture = Fixture::new();
        fixture.copies("old", 10, 60);
        fixture.copies("new", 20, 2);
        fixture.copies("newer", 30, 3);
        assert_eq!(fixture.release(0, 0, 1), (vec![], Some(2)));
        let late = ResponseCode::FLUSH_SLAVE_TIMEOUT;
        assert_eq!(fixture.release(0, 0, 3), (vec![("new", late), ("newer", late)], Some(60)));
        assert_eq!(fixture.release(0, 30, 3), (vec![("old", ResponseCode::SUCCESS)], None));
    }
}
