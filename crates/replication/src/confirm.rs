//! Computes the offset up to which enough members have the log. The caller chooses which slaves count.

/// Returns the offset up to which `required` members have the log, or 0 if there are fewer members. The members are the
/// master, at `own_written`, and the slaves, at `acks`. May reorder `acks`.
pub fn confirmed(own_written: u64, acks: &mut [u64], required: usize) -> u64 {
    let Some(nth) = required.saturating_sub(1).checked_sub(1) else { return own_written };
    if nth >= acks.len() {
        return 0;
    }
    let (_, ack, _) = acks.select_nth_unstable_by(nth, |a, b| b.cmp(a));
    // Data that a slave has after the master's end is not part of this log.
    own_written.min(*ack)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn confirmed_offset_is_reached_by_the_required_members() {
        for (own, acks, required, want) in [
            // The master alone is enough.
            (100, &[][..], 0, 100),
            (100, &[], 1, 100),
            (100, &[50], 1, 100),
            // Too few members confirm nothing.
            (100, &[], 2, 0),
            (100, &[90], 3, 0),
            (100, &[90, 80], 4, 0),
            // One slave.
            (100, &[90], 2, 90),
            (100, &[100], 2, 100),
            (100, &[0], 2, 0),
            // Two slaves, in any order.
            (100, &[90, 80], 2, 90),
            (100, &[80, 90], 2, 90),
            (100, &[80, 90], 3, 80),
            // Three slaves.
            (100, &[70, 90, 80], 2, 90),
            (100, &[70, 90, 80], 3, 80),
            (100, &[70, 90, 80], 4, 70),
            (100, &[90, 90, 10], 3, 90),
            (100, &[90, 90, 10], 4, 10),
            // Capped at the master's end.
            (100, &[120, 110], 3, 100),
            (100, &[120], 2, 100),
        ] {
            let got = confirmed(own, &mut acks.to_vec(), required);
            assert_eq!(got, want, "own {own}, acks {acks:?}, required {required}");
        }
    }
}
