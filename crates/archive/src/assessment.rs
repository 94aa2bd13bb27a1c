//! Decides which times can be restored despite damaged objects and missing keys, and explains that. Does no I/O.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use crate::entry::Extent;
use crate::findings::{Flaw, Health};
use crate::inventory::Item;
use crate::state::Timeline;
use crate::target::{self, format_time};
use crate::{Error, Group, State, keys};

/// Maximum periods in a message.
const NAMED_PERIODS: usize = 4;

/// What a reader with the broker group's keys can restore.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Assessment {
    /// Oldest first. An intact archive has one, which includes its gaps.
    pub periods: Vec<RangeInclusive<i64>>,
    /// What cannot be read, with the periods and the remedy.
    pub problem: Option<Error>,
}

impl Assessment {
    /// Returns the first and the last time of the newest period.
    pub fn newest_ms(&self) -> (Option<i64>, Option<i64>) {
        self.periods.last().cloned().map(RangeInclusive::into_inner).unzip()
    }

    /// Returns the first and the last time of the other periods.
    pub fn earlier_ms(&self) -> Vec<(i64, i64)> {
        let earlier = &self.periods[..self.periods.len().saturating_sub(1)];
        earlier.iter().cloned().map(RangeInclusive::into_inner).collect()
    }
}

/// Assesses a state of the journal.
pub fn assess(group: &Group, state: &State) -> Assessment {
    assess_with(group, state, &BTreeSet::new(), Some(state.timeline.until_ms))
}

/// Assesses a state in which the flaws of the items `unrecorded` are not from the journal. For `latest_ms`, see
/// [`describe`].
pub(crate) fn assess_with(
    group: &Group,
    state: &State,
    unrecorded: &BTreeSet<String>,
    latest_ms: Option<i64>,
) -> Assessment {
    let reader = Reader { keys: group.codec().key_ids(), unrecorded };
    let items = state.timelines().rev().flat_map(Item::all_of);
    let unreadable = Vec::from_iter(items.filter(|item| !reader.can_read(item.health())));
    if unreadable.is_empty() {
        return Assessment { periods: target::restorable(state).into_iter().collect(), problem: None };
    }

    let mut periods: Vec<RangeInclusive<i64>> = Vec::new();
    let mut from_ms = i64::MIN;
    for timeline in state.timelines() {
        // Until a restore brought a removed broker group back, its state is the end of the timeline before.
        let is_restored = state.claims.iter().any(|claim| claim.seq == timeline.id);
        let is_end_lost = from_ms > i64::MIN && periods.last().is_none_or(|last| *last.end() < from_ms - 1);
        if is_restored && is_end_lost {
            // An inherited snapshot can be a moment later than the end of its timeline.
            let mut later = timeline.snapshots.iter().filter(|snapshot| snapshot.time_ms >= from_ms);
            let own = later.find(|snapshot| !is_inherited(state, timeline, &snapshot.name));
            from_ms = own.map_or(from_ms, |own| own.time_ms);
        }

        for period in reader.periods(timeline, from_ms) {
            let before = periods.pop_if(|before| before.end().saturating_add(1) == *period.start());
            periods.push(*before.as_ref().unwrap_or(&period).start()..=*period.end());
        }
        from_ms = from_ms.max(timeline.until_ms.saturating_add(1));
    }

    let effect = describe(&periods, latest_ms) + &reader.describe_messages(&state.timeline);
    Assessment { problem: Some(reader.problem(group, &unreadable, &effect)), periods }
}

/// Returns whether an earlier timeline has the same snapshot.
fn is_inherited(state: &State, timeline: &Timeline, snapshot_name: &str) -> bool {
    let earlier = state.timelines().take_while(|other| other.id != timeline.id);
    earlier.flat_map(|other| &other.snapshots).any(|snapshot| snapshot.name == snapshot_name)
}

/// Names the newest periods. One that ends at `latest_ms` is given without its end, so that the text does not keep changing.
pub fn describe(periods: &[RangeInclusive<i64>], latest_ms: Option<i64>) -> String {
    if periods.is_empty() {
        return "no time is known to be restorable".to_owned();
    }

    let (omitted, named) = periods.split_at(periods.len().saturating_sub(NAMED_PERIODS));
    let mut texts = Vec::from_iter(named.iter().map(|period| {
        let from = format_time(*period.start());
        if Some(*period.end()) == latest_ms {
            format!("from {from} on")
        } else {
            format!("from {from} to {}", format_time(*period.end()))
        }
    }));
    if !omitted.is_empty() {
        texts.push("in earlier periods, which gantry archive status lists".to_owned());
    }
    format!("a restore works {}", texts.join(" and "))
}

/// Returns whether the latest state cannot be restored, and a new snapshot of a log that begins at `log_start` would change
/// that.
pub(crate) fn needs_snapshot(timeline: &Timeline, log_start: u64) -> bool {
    let Some(last) = timeline.snapshots.last() else { return true };
    let mut needed = timeline.extents.iter().rev().take_while(|extent| extent.to > last.begin);
    let newest_damaged = needed.find(|extent| extent.health.flaw.is_some());
    last.health.flaw.is_some() || newest_damaged.is_some_and(|extent| extent.to <= log_start)
}

struct Reader<'a> {
    keys: Vec<u32>,
    unrecorded: &'a BTreeSet<String>,
}

/// A range of the log that a restore cannot read.
struct Break {
    from: u64,
    to: u64,
    /// The first time that may need it.
    time_ms: i64,
    /// Whether a copy can take its history only from after it. Otherwise a copy may try to read it, and fail.
    ends_history: bool,
}

impl Reader<'_> {
    fn can_read(&self, health: Health) -> bool {
        health.flaw.is_none() && keys::missing(health, &self.keys).is_none()
    }

    /// Returns the restorable times of each snapshot from `from_ms` on, oldest first.
    fn periods(&self, timeline: &Timeline, from_ms: i64) -> Vec<RangeInclusive<i64>> {
        let breaks = self.breaks(timeline);
        let mut periods = Vec::new();
        let mut until_ms = timeline.until_ms;

        // A restore takes the last snapshot up to its time. An earlier one is no substitute, because the log may lack
        // changes of the tables.
        for snapshot in timeline.snapshots.iter().rev() {
            let (before, after) = breaks.split_at(breaks.partition_point(|it| it.to <= snapshot.begin));
            let is_usable = self.can_read(snapshot.health)
                && before.last().is_none_or(|last| last.ends_history)
                && after.first().is_none_or(|next| next.from >= snapshot.position);
            let to_ms = after.first().map_or(until_ms, |next| until_ms.min(next.time_ms.saturating_sub(1)));

            let period = snapshot.time_ms.max(from_ms)..=to_ms;
            if is_usable && !period.is_empty() {
                periods.push(period);
            }
            until_ms = until_ms.min(snapshot.time_ms.saturating_sub(1));
        }

        periods.reverse();
        periods
    }

    fn breaks(&self, timeline: &Timeline) -> Vec<Break> {
        let mut breaks = Vec::new();
        let next_offsets = timeline.extents.iter().skip(1).map(|next| next.from).chain([timeline.end]);
        for (extent, next) in timeline.extents.iter().zip(next_offsets) {
            if !extent.is_whole() || !self.can_read(extent.health) {
                let ends_history = self.ends_history(extent);
                breaks.push(Break {
                    from: extent.from,
                    to: extent.to,
                    time_ms: extent.first_ms,
                    ends_history,
                });
            }
            if next > extent.to {
                breaks.push(Break { from: extent.to, to: next, time_ms: extent.last_ms, ends_history: true });
            }
        }
        breaks
    }

    /// See [`crate::history`].
    fn ends_history(&self, extent: &Extent) -> bool {
        let has_key = keys::missing(extent.health, &self.keys).is_none();
        !extent.is_whole() || (has_key && !self.unrecorded.contains(&extent.name))
    }

    fn describe_messages(&self, timeline: &Timeline) -> String {
        let mut lost = timeline.extents.iter().filter(|extent| !self.can_read(extent.health));
        let Some(first) = lost.next() else { return String::new() };
        let from = format_time(first.first_ms);
        let to = format_time(lost.next_back().unwrap_or(first).last_ms);
        format!("; messages that were stored from {from} to {to} are affected")
    }

    fn problem(&self, group: &Group, unreadable: &[Item<'_>], effect: &str) -> Error {
        let missing = unreadable.iter().filter_map(|item| keys::missing(item.health(), &self.keys));
        let missing = Vec::from_iter(BTreeSet::from_iter(missing).into_iter().map(keys::format_id));
        if !missing.is_empty() {
            return Error::Key(format!(
                "objects of {} are encrypted with a key that is not configured (ID {}); {effect}; add the key again, below the current one",
                group.name(),
                missing.join(", ")
            ));
        }

        let first = unreadable[0];
        let flaw = match first.health().flaw {
            Some(Flaw::Corrupt) => "has a wrong content",
            _ => "is missing or has a wrong size",
        };
        let has_others = unreadable.iter().any(|item| item.name() != first.name());
        let others = if has_others { ", and gantry archive verify lists more" } else { "" };
        let has_messages = unreadable.iter().any(|item| matches!(item, Item::Extent(_)));
        let consent =
            if has_messages { "; a copy that lacks messages needs restore.allowMissingMessages" } else { "" };
        Error::damaged(&group.path(first.name()), format!("{flaw}{others}; {effect}{consent}"))
    }
}
