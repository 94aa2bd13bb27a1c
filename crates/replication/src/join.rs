//! Decides whether a slave's log is compatible with its master's. The slave checks this before it connects, because the
//! HA protocol does not.

/// The slave's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LocalLog {
    /// First physical offset.
    pub begin: u64,
    /// Physical offset after the last record.
    pub end: u64,
    /// Whether the log has no records.
    pub empty: bool,
    /// Whether the slave's last record equals the master's bytes at that offset. `None` if the master has deleted that
    /// range or the slave has no record.
    pub tail_matches: Option<bool>,
}

/// The master's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MasterLog {
    /// First physical offset.
    pub begin: u64,
    /// Physical offset after the last record.
    pub end: u64,
}

/// How a slave proceeds with a master.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Join {
    /// Continue from the end of the local log.
    Continue,
    /// Discard the local log and copy the master's entire log.
    Reset {
        /// The reason, with the offsets of both logs.
        why: String,
    },
    /// Do not replicate. An administrator must intervene.
    Reject {
        /// The reason, with the offsets of both logs and the remedy.
        why: String,
    },
}

/// Decides whether a slave may replicate from a master.
pub fn decide_join(own: LocalLog, master: MasterLog) -> Join {
    if own.empty {
        return Join::Continue;
    }

    let own_range = format!("{} to {}", own.begin, own.end);
    let master_range = format!("{} to {}", master.begin, master.end);
    if own.end > master.end {
        return Join::Reject {
            why: format!(
                "this slave's log holds {own_range}, its master's only {master_range}: the slave has {} bytes that the master has lost or never had; keep this store, and restart the master, which then copies them unless it has stored other messages in their place",
                own.end - master.end
            ),
        };
    }

    if own.end < master.begin {
        return Join::Reset {
            why: format!(
                "this slave's log holds {own_range}, its master's {master_range}: the master has dropped the {} bytes in between",
                master.begin - own.end
            ),
        };
    }

    if own.tail_matches == Some(false) {
        return Join::Reject {
            why: format!(
                "this slave's log holds {own_range}, its master's {master_range}, but the slave's last record differs from the master's: the logs have diverged, and each may have messages that the other lacks; save a copy of this store, from which `gantry store dump` reads them, before you replace it"
            ),
        };
    }

    Join::Continue
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, PartialEq)]
    enum Kind {
        Continue,
        Reset,
        Reject,
    }

    #[test]
    fn slave_continues_only_if_its_log_is_a_prefix_of_the_masters() {
        let master = MasterLog { begin: 1000, end: 5000 };
        let own = |begin, end, tail_matches| LocalLog { begin, end, empty: false, tail_matches };
        let empty = |end| LocalLog { begin: end, end, empty: true, tail_matches: None };
        for (own, want) in [
            (empty(0), Kind::Continue),
            (empty(1000), Kind::Continue),
            (empty(9000), Kind::Continue),
            (own(0, 3000, Some(true)), Kind::Continue),
            (own(2000, 5000, Some(true)), Kind::Continue),
            (own(0, 1000, None), Kind::Continue),
            (own(0, 999, None), Kind::Reset),
            (own(0, 5001, Some(true)), Kind::Reject),
            (own(0, 5001, None), Kind::Reject),
            (own(6000, 7000, None), Kind::Reject),
            (own(0, 3000, Some(false)), Kind::Reject),
            (own(0, 5000, Some(false)), Kind::Reject),
        ] {
            let got = match decide_join(own, master) {
                Join::Continue => Kind::Continue,
                Join::Reset { .. } => Kind::Reset,
                Join::Reject { .. } => Kind::Reject,
            };
            assert_eq!(got, want, "{own:?}");
        }
    }

    #[test]
    fn reasons_include_both_offset_ranges() {
        let master = MasterLog { begin: 1000, end: 5000 };
        for own in [
            LocalLog { begin: 100, end: 700, empty: false, tail_matches: None },
            LocalLog { begin: 100, end: 7000, empty: false, tail_matches: None },
            LocalLog { begin: 100, end: 3000, empty: false, tail_matches: Some(false) },
        ] {
            let (Join::Reset { why } | Join::Reject { why }) = decide_join(own, master) else {
                panic!("{own:?} must not continue")
            };
            assert!(why.contains(&format!("100 to {}", own.end)) && why.contains("1000 to 5000"), "{why}");
        }
    }
}
