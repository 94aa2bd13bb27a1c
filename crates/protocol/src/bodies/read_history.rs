//! How a consumer group has read a topic: the filters that it used, and the offsets that it passed without a delivery.
//! An offset alone does not prove consumption; with this history it does. It is a part of a
//! [`Subscription`](super::subscriptions::Subscription). No I/O.

use serde::{Deserialize, Serialize};

/// Maximum number of filters and of gaps. Beyond them, the history starts later.
const MAX_FILTERS: usize = 4;
const MAX_GAPS: usize = 64;
/// A longer expression is stored as one that cannot be evaluated.
const MAX_EXPRESSION_BYTES: usize = 512;
/// A filter ends when only others were used for this long. Clients send a heartbeat every 30 s.
const FILTER_IDLE_MS: i64 = 120_000;
/// How often the use of a filter is recorded again.
pub const FILTER_REFRESH_MS: i64 = 10_000;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ReadHistory {
    /// Nothing is known about messages that were stored up to this time, in Unix ms.
    pub unknown_until_ms: i64,
    pub filters: Vec<FilterUse>,
    /// Oldest first.
    pub gaps: Vec<Gap>,
    /// Pull consumers may have read the messages that were stored up to this time, in Unix ms. They can seek past messages
    /// that they have fetched. It is `i64::MAX` until a push consumer follows them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pulled_until_ms: Option<i64>,
    /// When the group changed from clustering to broadcasting, in Unix ms. It is `i64::MAX` until a broadcasting consumer
    /// follows, and absent if no clustering consumer was seen.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub broadcasting_since_ms: Option<i64>,
}

/// A consumer's filter. One that is too long to store has an empty `kind`, and a checksum in place of its expression.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Filter {
    /// The expression type, such as `TAG` or `SQL92`.
    pub kind: String,
    pub expression: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct FilterUse {
    pub filter: Filter,
    /// When it was last used. Maintained only while another filter is in use too.
    pub used_ms: i64,
    pub ended_ms: Option<i64>,
}

/// The queue offsets `from..to`, which the group has passed without a known consumption.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Gap {
    pub queue: u32,
    pub from: u64,
    pub to: u64,
    pub time_ms: i64,
    pub cause: GapCause,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum GapCause {
    /// An administrator made the group skip the messages.
    Skipped,
    /// An administrator reset the offset past messages that consumers may have received.
    ResetAfterDelivery,
    /// The group has passed the messages once, and reads them again.
    Rewound,
    /// The group started later, set its offset itself, or got the messages from another broker process.
    #[serde(other)]
    NoDelivery,
}

impl Filter {
    /// Returns the stored form of a filter from a request.
    pub fn new(kind: &str, expression: &str) -> Filter {
        if kind.len() + expression.len() > MAX_EXPRESSION_BYTES {
            let checksum = crc32fast::hash(expression.as_bytes());
            return Filter { kind: String::new(), expression: checksum.to_string() };
        }

        let expression = expression.trim();
        let kind = if kind.is_empty() { "TAG" } else { kind };
        let expression = if expression.is_empty() { "*" } else { expression };
        Filter { kind: kind.to_owned(), expression: expression.to_owned() }
    }
}

impl ReadHistory {
    /// Records that a consumer uses a filter.
    pub fn on_filter(&mut self, filter: &Filter, now_ms: i64) {
        if !self.current_filters().any(|current| current == filter) {
            self.add_filter(filter, now_ms);
        }
        if self.current_filters().count() == 1 {
            return;
        }

        for known in self.filters.iter_mut().filter(|known| known.ended_ms.is_none()) {
            let idle_ms = now_ms - known.used_ms;
            if known.filter == *filter && idle_ms >= FILTER_REFRESH_MS {
                known.used_ms = now_ms;
            } else if idle_ms >= FILTER_IDLE_MS {
                known.ended_ms = Some(now_ms);
            }
        }
    }

    /// Records that a consumer uses one of the current filters, without saying which.
    pub fn on_unnamed_filter(&mut self, now_ms: i64) {
        if self.current_filters().count() > 1 {
            self.filters.iter_mut().for_each(|known| known.used_ms = now_ms);
        }
    }

    /// Records whether a consumer's application pulls, instead of registering a listener.
    pub fn on_consumer(&mut self, pulls: bool, now_ms: i64) {
        self.pulled_until_ms =
            if pulls { Some(i64::MAX) } else { self.pulled_until_ms.map(|ms| ms.min(now_ms)) };
    }

    fn add_filter(&mut self, filter: &Filter, now_ms: i64) {
        self.filters.retain(|known| known.filter != *filter);

        if self.filters.len() >= MAX_FILTERS {
            self.filters.sort_by_key(|known| known.ended_ms.unwrap_or(i64::MAX));
            let ended_ms = self.filters.remove(0).ended_ms.unwrap_or(now_ms + FILTER_IDLE_MS);
            self.unknown_until_ms = self.unknown_until_ms.max(ended_ms);
        }

        self.filters.push(FilterUse { filter: filter.clone(), used_ms: now_ms, ended_ms: None });
        self.on_unnamed_filter(now_ms);
    }

    /// Returns the filters that consumers use, or used last.
    pub fn current_filters(&self) -> impl Iterator<Item = &Filter> {
        self.filters_since(i64::MAX)
    }

    /// Returns the filters with which the group may have read a message that was stored at `stored_ms`.
    pub fn filters_since(&self, stored_ms: i64) -> impl Iterator<Item = &Filter> {
        let used = self.filters.iter().filter(move |known| known.ended_ms.is_none_or(|ms| ms >= stored_ms));
        used.map(|known| &known.filter)
    }

    /// Adds a gap, unless it is empty.
    pub fn add_gap(&mut self, mut gap: Gap) {
        if gap.from >= gap.to {
            return;
        }

        // A group that reads from a slave extends its gap with every commit.
        let is_continued = |old: &Gap| {
            old.queue == gap.queue
                && [old.cause, gap.cause] == [GapCause::NoDelivery; 2]
                && (old.from..=old.to).contains(&gap.from)
        };
        if let Some(index) = self.gaps.iter().position(is_continued) {
            let old = self.gaps.remove(index);
            gap.from = old.from;
            gap.to = gap.to.max(old.to);
        }

        if self.gaps.len() >= MAX_GAPS {
            self.unknown_until_ms = self.unknown_until_ms.max(self.gaps.remove(0).time_ms);
        }
        self.gaps.push(gap);
    }

    /// Removes the gaps of a queue from `offset` on, because the group will read those messages.
    pub fn on_rewind(&mut self, queue: u32, offset: u64) {
        for gap in self.gaps.iter_mut().filter(|gap| gap.queue == queue && gap.cause != GapCause::Rewound) {
            gap.to = gap.to.min(offset);
        }
        self.gaps.retain(|gap| gap.from < gap.to);
    }

    /// Returns the oldest gap that contains an offset.
    pub fn gap_at(&self, queue: u32, offset: u64) -> Option<Gap> {
        let mut gap = *self.gaps_at(queue, offset).find(|gap| gap.cause != GapCause::Rewound)?;
        if gap.cause == GapCause::Skipped && self.rewound_ms(queue, offset).is_some() {
            gap.cause = GapCause::ResetAfterDelivery;
        }
        Some(gap)
    }

    /// Returns when the group was last moved back before an offset.
    pub fn rewound_ms(&self, queue: u32, offset: u64) -> Option<i64> {
        self.gaps_at(queue, offset).filter(|gap| gap.cause == GapCause::Rewound).map(|gap| gap.time_ms).max()
    }

    fn gaps_at(&self, queue: u32, offset: u64) -> impl Iterator<Item = &Gap> {
        self.gaps.iter().filter(move |gap| gap.queue == queue && (gap.from..gap.to).contains(&offset))
    }

    /// Returns the end of the last skipped offsets of a queue.
    pub fn skipped_to(&self, queue: u32) -> u64 {
        let skipped = self.gaps.iter().filter(|gap| gap.queue == queue && gap.cause == GapCause::Skipped);
        skipped.map(|gap| gap.to).max().unwrap_or(0)
    }

    /// Records that a consumer reads from `offset` in spite of a skip, so it may receive the skipped messages.
    pub fn on_ignored_skip(&mut self, queue: u32, offset: u64) {
        for gap in &mut self.gaps {
            if gap.queue == queue && gap.cause == GapCause::Skipped && gap.to > offset {
                gap.cause = GapCause::ResetAfterDelivery;
            }
        }
    }

    /// Returns an upper bound of the encoded size.
    pub fn max_encoded_bytes(&self) -> usize {
        let texts = self.filters.iter().map(|known| known.filter.kind.len() + known.filter.expression.len());
        // JSON needs six bytes for a control character.
        128 * (2 + self.filters.len() + self.gaps.len()) + 6 * texts.sum::<usize>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tags_since(history: &ReadHistory, stored_ms: i64) -> Vec<&str> {
        history.filters_since(stored_ms).map(|filter| filter.expression.as_str()).collect()
    }

    fn gap(from: u64, to: u64, cause: GapCause) -> Gap {
        Gap { queue: 0, from, to, time_ms: to as i64, cause }
    }

    #[test]
    fn replaced_filter_still_applies_to_the_messages_of_its_time() {
        let mut history = ReadHistory::default();
        history.on_filter(&Filter::new("", "old"), 0);
        let unchanged = history.clone();
        history.on_filter(&Filter::new("TAG", "old"), 900_000);
        assert_eq!(history, unchanged, "a single filter causes no writes");

        history.on_filter(&Filter::new("", "new"), 1_000_000);
        assert_eq!(tags_since(&history, i64::MAX), ["old", "new"]);

        let ended_ms = 1_000_000 + FILTER_IDLE_MS;
        history.on_filter(&Filter::new("", "new"), ended_ms);
        assert_eq!(tags_since(&history, ended_ms), ["old", "new"]);
        assert_eq!(tags_since(&history, ended_ms + 1), ["new"]);
    }

    #[test]
    fn filters_of_consumers_that_disagree_never_end() {
        let mut history = ReadHistory::default();
        for heartbeat in 0..40 {
            history.on_filter(&Filter::new("", ["a", "b"][heartbeat % 2]), heartbeat as i64 * 15_000);
        }
        assert_eq!(tags_since(&history, i64::MAX), ["a", "b"]);
    }

    #[test]
    fn whatever_exceeds_a_bound_becomes_unknown() {
        let mut history = ReadHistory::default();
        (0..=MAX_GAPS as u64).for_each(|n| history.add_gap(gap(10 * n, 10 * n + 5, GapCause::Skipped)));
        assert_eq!((history.gaps.len(), history.unknown_until_ms), (MAX_GAPS, 5));

        (0..=MAX_FILTERS).for_each(|n| history.on_filter(&Filter::new("", &n.to_string()), 1_000));
        assert_eq!((history.filters.len(), history.unknown_until_ms), (MAX_FILTERS, 1_000 + FILTER_IDLE_MS));
        assert!(serde_json::to_vec(&history).unwrap().len() <= history.max_encoded_bytes());
    }

    #[test]
    fn adjacent_gaps_merge_and_a_rewind_cuts_them() {
        let mut history = ReadHistory::default();
        history.add_gap(gap(2, 4, GapCause::NoDelivery));
        history.add_gap(gap(4, 9, GapCause::NoDelivery));
        history.add_gap(gap(9, 12, GapCause::Skipped));
        assert_eq!(history.gaps, [gap(2, 9, GapCause::NoDelivery), gap(9, 12, GapCause::Skipped)]);

        history.on_rewind(0, 5);
        assert_eq!(
            [1, 2, 4, 5, 9].map(|at| history.gap_at(0, at).is_some()),
            [false, true, true, false, false]
        );
    }

    #[test]
    fn filters_that_are_too_long_to_store_still_differ() {
        let mut history = ReadHistory::default();
        for tag in ["a", "b", "a"] {
            history.on_filter(&Filter::new("TAG", &tag.repeat(MAX_EXPRESSION_BYTES)), 0);
        }

        let kinds = Vec::from_iter(history.current_filters().map(|filter| filter.kind.as_str()));
        assert_eq!(kinds, ["", ""]);
    }
}
