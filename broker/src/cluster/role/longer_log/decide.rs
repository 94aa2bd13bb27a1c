//! Decides whether a fixed master may serve, from the logs of the slaves that have responded. No I/O.

use std::collections::BTreeMap;

/// What a master knows about its store when it starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Loss {
    /// It was stopped or killed, and the machine kept its data.
    NoneKnown,
    /// The machine went down, or a copy was interrupted.
    End,
    /// The store is new. The broker group may be new too.
    Store,
}

/// The log of a slave.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SlaveLog {
    /// Physical offset after its last record.
    pub end: u64,
    pub fit: Fit,
}

/// How a slave's log relates to the master's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fit {
    /// The master can copy whatever follows the end of its own log.
    Continues,
    /// It has other records at the same offsets. Neither log can take the other's.
    Diverged,
    /// It begins after the end of the master's.
    Gap,
    /// The slave does not return the part that both should have.
    Unreadable,
}

/// The log that each slave has reported last, by broker id.
#[derive(Debug, Default)]
pub(super) struct KnownLogs(BTreeMap<i64, SlaveLog>);

impl KnownLogs {
    /// Records responses, and returns the end of the longest log that may have the master's history. A silent slave
    /// still counts. One that responds counts with its present log, because its store may have been replaced.
    pub fn update(&mut self, responses: impl IntoIterator<Item = (i64, SlaveLog)>) -> u64 {
        self.0.extend(responses);
        self.0.values().filter(|log| log.fit != Fit::Diverged).map(|log| log.end).max().unwrap_or(0)
    }
}

/// The master's side of the decision.
#[derive(Debug, Clone, Copy)]
pub(super) struct Situation {
    /// Physical offset after its last record.
    pub end: u64,
    /// Whether it needs a slave's tables even if that has no message.
    pub lacks_tables: bool,
    /// How many slaves must respond.
    pub awaited: usize,
    /// The result of [`KnownLogs::update`].
    pub longest_seen: u64,
    /// Whether an administrator has given up the slaves that do not respond.
    pub is_forced: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Decision {
    Serve,
    /// Copy from the slave with this index, and decide again.
    Copy(usize),
    Wait(Obstacle),
}

/// Why a master neither serves nor copies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum Obstacle {
    #[error(
        "waiting for a slave, which may have messages that this master has lost: {responded} of {awaited} have responded (expectedSlaves); start the others"
    )]
    Missing { responded: usize, awaited: usize },
    #[error(
        "waiting for a slave whose log ends at {end}, after this master's; it no longer responds, so start it"
    )]
    Gone { end: u64 },
    #[error(
        "a slave's log ends at {end}, after this master's, but cannot be read; see that slave's log output"
    )]
    Unreadable { end: u64 },
    #[error(
        "a slave's log begins after the end of this master's, so each has messages that the other lacks; save a copy of the outdated store, then replace it, and that broker copies the other's"
    )]
    Gap,
}

/// Returns how many slaves must respond. `expected` is the setting `expectedSlaves`, and `has_replicas` says whether the
/// store or the role shows that there is a slave.
pub(super) fn awaited_slaves(loss: Loss, expected: Option<usize>, has_replicas: bool) -> usize {
    match loss {
        Loss::NoneKnown => 0,
        Loss::End => expected.unwrap_or(usize::from(has_replicas)),
        // The master of a new broker group is usually started first.
        Loss::Store => expected.unwrap_or(0),
    }
}

pub(super) fn decide(master: Situation, slaves: &[SlaveLog]) -> Decision {
    if slaves.len() < master.awaited && !master.is_forced {
        return Decision::Wait(Obstacle::Missing { responded: slaves.len(), awaited: master.awaited });
    }

    let sources = slaves.iter().enumerate().filter(|(_, slave)| slave.fit == Fit::Continues);
    let source = sources.max_by_key(|(_, slave)| slave.end);
    if let Some((index, _)) = source.filter(|(_, slave)| slave.end > master.end || master.lacks_tables) {
        return Decision::Copy(index);
    }

    let end = master.longest_seen;
    if end <= master.end {
        return Decision::Serve;
    }
    let is_listed = |fit| slaves.contains(&SlaveLog { end, fit });
    Decision::Wait(if is_listed(Fit::Gap) {
        Obstacle::Gap
    } else if is_listed(Fit::Unreadable) {
        Obstacle::Unreadable { end }
    } else {
        Obstacle::Gone { end }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_master_that_may_have_lost_data_waits_for_slaves() {
        for (loss, expected, has_replicas, want) in [
            (Loss::NoneKnown, Some(2), true, 0),
            (Loss::End, Some(2), false, 2),
            (Loss::End, Some(0), true, 0),
            (Loss::End, None, true, 1),
            (Loss::End, None, false, 0),
            (Loss::Store, Some(1), false, 1),
            (Loss::Store, None, true, 0),
        ] {
            assert_eq!(awaited_slaves(loss, expected, has_replicas), want, "{loss:?}, {expected:?}");
        }
    }

    #[test]
    fn a_longer_log_counts_until_its_slave_reports_another() {
        let log = |end, fit| SlaveLog { end, fit };
        let mut known = KnownLogs::default();

        assert_eq!(known.update([(1, log(300, Fit::Unreadable)), (2, log(200, Fit::Continues))]), 300);
        assert_eq!(known.update([(2, log(200, Fit::Continues))]), 300, "the first is silent");
        assert_eq!(known.update([(1, log(300, Fit::Diverged))]), 200);
        assert_eq!(known.update([(2, log(0, Fit::Continues))]), 0, "its store was replaced");
    }

    #[test]
    fn a_master_serves_only_when_no_slave_has_more_of_its_history() {
        use Decision::{Copy, Serve, Wait};
        use Fit::{Continues, Diverged, Gap, Unreadable};

        let master =
            Situation { end: 100, lacks_tables: false, awaited: 0, longest_seen: 0, is_forced: false };
        let awaiting = Situation { awaited: 2, ..master };
        let cases = [
            (master, vec![], Serve),
            (master, vec![(100, Continues), (50, Continues)], Serve),
            (master, vec![(150, Continues), (200, Continues), (300, Diverged)], Copy(1)),
            (master, vec![(300, Diverged)], Serve),
            (master, vec![(300, Gap)], Wait(Obstacle::Gap)),
            (master, vec![(300, Unreadable)], Wait(Obstacle::Unreadable { end: 300 })),
            (master, vec![(300, Unreadable), (200, Continues)], Copy(1)),
            (Situation { longest_seen: 300, ..master }, vec![], Wait(Obstacle::Gone { end: 300 })),
            (Situation { end: 0, lacks_tables: true, ..master }, vec![(0, Continues)], Copy(0)),
            (awaiting, vec![(200, Continues)], Wait(Obstacle::Missing { responded: 1, awaited: 2 })),
            (Situation { is_forced: true, ..awaiting }, vec![(200, Continues)], Copy(0)),
            (Situation { is_forced: true, ..awaiting }, vec![], Serve),
        ];
        for (master, slaves, want) in cases {
            let slaves = Vec::from_iter(slaves.into_iter().map(|(end, fit)| SlaveLog { end, fit }));
            let longest_seen =
                master.longest_seen.max(KnownLogs::default().update((1_i64..).zip(slaves.iter().copied())));
            assert_eq!(decide(Situation { longest_seen, ..master }, &slaves), want, "{master:?}, {slaves:?}");
        }
    }
}
