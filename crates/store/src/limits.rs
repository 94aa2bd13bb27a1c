//! Decides how full a disk is, and how far each kind of write may fill it. Does no I/O.

use crate::disk::Space;

/// Other files count as used space only as far as they leave the store less than this.
const MIN_SHARED_BYTES: u64 = 4 << 30;
/// The smallest reserve on a disk that is large enough for it.
const MIN_RESERVE_BYTES: u64 = 32 << 20;

/// Why records are written. Each purpose may use space that the ones before it may not.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Purpose {
    /// New messages.
    #[default]
    Send,
    /// Further copies of delivered messages: retries and dead letters. A failing consumer causes them without end.
    Retry,
    /// Due timers and the results of transactions, which release the pending records that hold the log.
    Delivery,
    /// The master's log, on a slave.
    Replication,
    /// Acknowledgements, offsets, checkpoints and table changes. Only these let a full disk drain.
    Bookkeeping,
}

/// Physical offsets that follow from one measurement of the disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Limits {
    /// Where writes stop, by [`Purpose`].
    pub ends: [u64; 5],
    /// Where to measure again, because indexes and other files take space too.
    pub measure_at: u64,
}

/// Returns the space of a store that has `own_bytes` on a file system.
///
/// The size is what the store could grow to. A laptop's disk that is 92 % full of other files is thus an empty disk of
/// the remaining size.
pub(crate) fn decide_space(file_system: Space, quota: Option<u64>, own_bytes: u64) -> Space {
    let quota = quota.unwrap_or(u64::MAX);
    let reachable = (own_bytes + file_system.free).max(MIN_SHARED_BYTES);
    let total = reachable.min(file_system.total).min(quota);
    let free = file_system.free.min(quota.saturating_sub(own_bytes));

    Space { total, free: free.min(total) }
}

/// Returns the size of the [reserve](crate::reserve). Half a segment leaves room for a segment's index.
pub(crate) fn decide_reserve(space: Space, segment_bytes: u64) -> u64 {
    (segment_bytes / 2).max(MIN_RESERVE_BYTES).min(space.total / 32)
}

/// Returns how many bytes can be added before the usage reaches `percent`.
pub(crate) fn room_below(space: Space, percent: u8) -> u64 {
    let kept_free = u128::from(space.total) * u128::from(100 - percent.min(100)) / 100;
    space.free.saturating_sub(kept_free as u64)
}

/// Returns the limits of a log that ends at `end`, and has grown by `spent` bytes since sends stopped.
pub(crate) fn decide_limits(space: Space, reject_percent: u8, reserve: u64, end: u64, spent: u64) -> Limits {
    // Sends stop slightly late. Otherwise the next measurement could find a few bytes, and accept one more.
    let step = space.total / 1024;
    let for_sends = match room_below(space, reject_percent) {
        0 => 0,
        room => room + step,
    };
    // Whatever the settings say, sends leave room for the rest.
    let for_sends = for_sends.min(space.free.saturating_sub(reserve / 2 * 3));

    let for_deliveries = space.free.saturating_sub(reserve / 2);
    // Half of what sends leave, because a retry is written once more when it is due.
    let for_retries = (for_sends + for_deliveries).saturating_sub(spent) / 2;
    let for_replication = space.free.saturating_sub(reserve / 4);
    // The rest is for epochs and tables, which are not in the log.
    let for_bookkeeping = space.free.saturating_sub(reserve / 8);
    let rooms = [for_sends, for_retries, for_deliveries, for_replication, for_bookkeeping];

    let nearest = rooms.into_iter().find(|room| *room > 0).unwrap_or(0);
    Limits {
        // 0 also holds after a truncation.
        ends: rooms.map(|room| if room == 0 { 0 } else { end + room }),
        measure_at: end + (nearest / 2).max(step.min(nearest)).max(1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    #[test]
    fn other_files_count_only_when_they_leave_little() {
        let cases = [
            ("a volume of its own", (100, 10), None, 90, 90),
            ("a laptop", (199, 17), None, 0, 0),
            ("a laptop that the store has filled", (199, 1), None, 16, 94),
            ("a laptop that other files have filled", (199, 1), None, 0, 75),
            ("a small volume with another file", (2, 1), None, 0, 50),
            ("a quota", (199, 100), Some(10), 9, 90),
            ("a quota that the file system cannot meet", (199, 1), Some(50), 9, 90),
        ];
        for (what, (total, free), quota, own, percent) in cases {
            let file_system = Space { total: total * GIB, free: free * GIB };
            let space = decide_space(file_system, quota.map(|quota| quota * GIB), own * GIB);
            assert_eq!(space.used_percent(), percent, "{what}");
        }
    }

    #[test]
    fn each_purpose_leaves_room_for_the_later_ones() {
        let limits = |percent, free, spent| {
            decide_limits(Space { total: 102_400, free }, percent, 3_200, 1_000_000, spent)
        };
        let rooms = |percent, free, spent| limits(percent, free, spent).ends.map(|end| end % 1_000_000);

        assert_eq!(rooms(90, 20_240, 0), [10_100, 14_370, 18_640, 19_440, 19_840]);
        assert_eq!(limits(90, 20_240, 0).measure_at, 1_005_050);
        assert_eq!(rooms(90, 10_240, 0), [0, 4_320, 8_640, 9_440, 9_840]);
        assert_eq!(
            rooms(90, 10_240 - 4_320, 4_320),
            [0, 0, 4_320, 5_120, 5_520],
            "retries have used their half"
        );
        assert_eq!(rooms(90, 3_200, 0), [0, 800, 1_600, 2_400, 2_800], "another program has filled the disk");
        assert_eq!(rooms(99, 4_800, 0), [0, 1_600, 3_200, 4_000, 4_400], "a limit that is too high");
        assert_eq!(rooms(90, 400, 0), [0; 5]);
    }
}
