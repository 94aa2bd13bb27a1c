//! In-memory history of the last hour: rates, lag and broker group membership.

use std::collections::{BTreeMap, HashMap, VecDeque};

use admin::health::{Notice, NoticeCause, Problem};

const RETENTION_MS: i64 = 3_600_000;
/// Minimum interval between samples. More frequent ones are dropped, which bounds the size of a series.
const MIN_STEP_MS: i64 = 4_000;
/// Samples further apart than this are separated by a gap, during which no page was open or the brokers did not
/// respond.
pub const GAP_MS: i64 = 45_000;
const MAX_SERIES: usize = 128;

/// A timestamp in Unix milliseconds and the value at that time.
pub type Point = (i64, f64);

#[derive(Clone, PartialEq, Eq, Hash)]
pub enum Series {
    /// Messages per second, of the whole cluster.
    In,
    Out,
    TotalLag,
    /// By group.
    Lag(String),
    /// The sum of a topic's end offsets.
    Written(String),
}

#[derive(Default)]
pub struct History(HashMap<Series, VecDeque<Point>>);

impl History {
    pub fn record(&mut self, series: Series, now_ms: i64, value: f64) {
        if self.0.len() >= MAX_SERIES
            && !self.0.contains_key(&series)
            && let Some((stalest, _)) =
                self.0.iter().min_by_key(|(_, points)| points.back().map(|last| last.0))
        {
            self.0.remove(&stalest.clone());
        }
        let points = self.0.entry(series).or_default();
        points.retain(|(time, _)| (now_ms - RETENTION_MS..=now_ms).contains(time));
        if points.back().is_none_or(|(time, _)| now_ms - time >= MIN_STEP_MS) {
            points.push_back((now_ms, value));
        }
    }

    pub fn points(&self, series: &Series) -> Vec<Point> {
        self.0.get(series).into_iter().flatten().copied().collect()
    }
}

/// Tracks the recent member counts of each broker group. Name servers drop a broker that dies, so without this a
/// cluster that lost a whole group would appear complete.
#[derive(Default)]
pub struct MembershipHistory {
    members: BTreeMap<(String, usize), i64>,
    /// When each group was last seen writable. A group that is removed deliberately is made read-only first.
    writable: BTreeMap<String, i64>,
}

impl MembershipHistory {
    /// Records the member count of each group, and reports the groups that had more members within the last hour.
    pub fn missing(&mut self, members: &BTreeMap<&str, usize>, now_ms: i64) -> Vec<Notice> {
        self.members.retain(|_, seen_ms| now_ms - *seen_ms < RETENTION_MS);
        self.members.extend(members.iter().map(|(group, count)| (((*group).to_owned(), *count), now_ms)));
        let peak: BTreeMap<&str, usize> =
            self.members.keys().map(|(group, count)| (group.as_str(), *count)).collect();
        let fewer = |(group, peak): (&str, usize)| {
            let now = members.get(group).copied().unwrap_or(0);
            (now < peak)
                .then(|| Notice { group: group.to_owned(), cause: NoticeCause::FewerBrokers { peak, now } })
        };
        peak.into_iter().filter_map(fewer).collect()
    }

    /// Describes the result of [`Self::vanished_groups`] as health problems.
    pub fn vanished(&mut self, brokers: &[(&str, Option<bool>)], now_ms: i64) -> Vec<Problem> {
        let groups = self.vanished_groups(brokers, now_ms).into_iter();
        groups.map(|group| Problem::VanishedGroup { group }).collect()
    }

    /// Records each broker's group and whether it accepts messages. Returns the broker groups that were writable within
    /// the last hour and are not registered any more.
    pub fn vanished_groups(&mut self, brokers: &[(&str, Option<bool>)], now_ms: i64) -> Vec<String> {
        self.writable.retain(|_, seen_ms| now_ms - *seen_ms < RETENTION_MS);
        for (group, takes_messages) in brokers {
            match takes_messages {
                Some(true) => _ = self.writable.insert((*group).to_owned(), now_ms),
                Some(false) => _ = self.writable.remove(*group),
                None => {}
            }
        }
        let deleted =
            self.writable.keys().filter(|group| brokers.iter().all(|(present, _)| present != group));
        deleted.cloned().collect()
    }
}

/// Returns a counter's growth per second. Omits intervals that span a gap or in which the counter decreased.
pub fn per_second(counter: &[Point]) -> Vec<Point> {
    let rate = |pair: &[Point]| {
        let (ms, more) = (pair[1].0 - pair[0].0, pair[1].1 - pair[0].1);
        (ms <= GAP_MS && more >= 0.0).then(|| (pair[1].0, more * 1_000.0 / ms as f64))
    };
    counter.windows(2).filter_map(rate).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn vanished_group_is_reported_for_an_hour() {
        let (mut membership, rest) = (MembershipHistory::default(), [("a", 2)].into());
        assert!(membership.missing(&[("a", 1), ("b", 2)].into(), 0).is_empty());
        assert_eq!(
            json!(membership.missing(&rest, 1)),
            json!(["b: registered brokers fell from 2 to 0 within the last hour"])
        );
        assert!(membership.missing(&rest, RETENTION_MS).is_empty());
    }

    #[test]
    fn a_group_that_vanishes_is_a_problem_unless_it_was_drained() {
        let mut membership = MembershipHistory::default();
        membership.vanished(&[("a", Some(true)), ("b", Some(true))], 0);
        assert!(membership.vanished(&[("a", Some(false)), ("b", None)], 1).is_empty());
        assert_eq!(
            json!(membership.vanished(&[], 2)),
            json!(["b was writable within the last hour and is no longer registered"])
        );
        assert!(membership.vanished(&[], RETENTION_MS).is_empty());
    }

    #[test]
    fn history_is_bounded_in_points_and_series() {
        let mut history = History::default();
        for second in 0..4_001 {
            history.record(Series::In, second * 1_000, 1.0);
            history.record(Series::Lag(second.to_string()), second * 1_000, 1.0);
        }
        assert_eq!((history.points(&Series::In).len(), history.0.len()), (901, MAX_SERIES));
    }

    #[test]
    fn no_rate_across_a_gap_or_counter_reset() {
        assert_eq!(per_second(&[(0, 0.0), (5_000, 50.0), (10_000, 3.0), (99_000, 9.0)]), [(5_000, 10.0)]);
    }
}
