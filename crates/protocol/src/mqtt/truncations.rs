//! The places at which a broker group's log may have lost its end. New records then get the physical offsets of the lost
//! ones, and a reader that had passed those would skip them.
//!
//! A master sends its list with every read, and [`Positions`] remember the last truncation that they reflect. So a session
//! moves back exactly once, however long it was offline and however far the log has grown.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::state::Positions;
use crate::frame::ExtWriter;
use crate::requests::EncodeExt;

/// Maximum length of the list. Beyond it, the two oldest truncations are merged.
const MAX_TRUNCATIONS: usize = 16;
/// The fields of [`Positions`] never change, so the time of the last reflected truncation is stored like the offset of
/// a broker with this prefix. Earlier releases keep such an entry unchanged.
pub const TRUNCATION_PREFIX: &str = "truncated:";

/// The truncations of one log, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Truncations(Vec<Truncation>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Truncation {
    /// When a master continued the log, in Unix ms by its clock. Strictly increasing.
    time_ms: i64,
    /// The physical offset at which it continued.
    physical: u64,
}

impl Truncations {
    /// The header field with the list, in the response to MQTT_READ and in MQTT_BACKLOG. Absent if the list is empty.
    pub const FIELD: &str = "truncations";

    /// Parses the header field. Returns `None` if it is malformed.
    pub fn parse(field: Option<&str>) -> Option<Truncations> {
        let parse_one = |text: &str| {
            let (time_ms, physical) = text.split_once(':')?;
            Some(Truncation { time_ms: time_ms.parse().ok()?, physical: physical.parse().ok()? })
        };

        let items = field.unwrap_or_default().split_terminator(',');
        let list: Vec<Truncation> = items.take(MAX_TRUNCATIONS + 1).map(parse_one).collect::<Option<_>>()?;
        (list.len() <= MAX_TRUNCATIONS).then_some(Truncations(list))
    }

    /// Records that the log continues at a physical offset.
    pub fn push(&mut self, physical: u64, now_ms: i64) {
        self.0.push(Truncation { time_ms: now_ms.max(self.last_ms() + 1), physical });

        if self.0.len() > MAX_TRUNCATIONS {
            // A reader that reflects only the first one repeats messages, but skips none.
            let oldest = self.0.remove(0);
            self.0[0].physical = self.0[0].physical.min(oldest.physical);
        }
    }

    /// Returns the time of the last truncation, or 0 without one.
    pub fn last_ms(&self) -> i64 {
        self.0.last().map_or(0, |last| last.time_ms)
    }

    /// Returns the lowest physical offset at which the log was continued after a time.
    pub fn lowest_after(&self, time_ms: i64) -> Option<u64> {
        self.0.iter().filter(|it| it.time_ms > time_ms).map(|it| it.physical).min()
    }
}

impl fmt::Display for Truncations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|it| write!(f, "{}:{},", it.time_ms, it.physical))
    }
}

impl EncodeExt for Truncations {
    fn encode(&self, w: &mut ExtWriter<'_>) {
        if !self.0.is_empty() {
            w.text(Truncations::FIELD, &self.to_string());
        }
    }
}

impl Positions {
    /// Returns the broker names that have an offset, each with that offset.
    pub fn brokers(&self) -> impl Iterator<Item = &(String, u64)> {
        self.offsets.iter().filter(|(name, _)| !name.starts_with(TRUNCATION_PREFIX))
    }

    /// Returns the physical offset from which a broker group's log was written again after these positions were taken.
    pub fn rewritten_from(&self, broker: &str, truncations: &Truncations) -> Option<u64> {
        if truncations.0.is_empty() {
            return None;
        }

        let reflected =
            self.offsets.iter().find(|(name, _)| name.strip_prefix(TRUNCATION_PREFIX) == Some(broker));
        truncations.lowest_after(reflected.map_or(self.since_ms, |(_, time_ms)| time_ms.cast_signed()))
    }

    /// Returns the offset in a broker group, moved back to where its log was written again.
    pub fn valid_offset(&self, broker: &str, truncations: &Truncations) -> Option<u64> {
        Some(self.offset(broker)?.min(self.rewritten_from(broker, truncations).unwrap_or(u64::MAX)))
    }

    /// Records that the offset in a broker group is valid after exactly these truncations. Without that record, it counts
    /// as valid after those up to `since_ms`.
    pub fn reflect(&mut self, broker: &str, truncations: &Truncations) {
        self.set(&format!("{TRUNCATION_PREFIX}{broker}"), truncations.last_ms().cast_unsigned());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(offset: u64, since_ms: i64) -> Positions {
        Positions { offsets: vec![("b".to_owned(), offset)], since_ms }
    }

    #[test]
    fn a_position_moves_back_once_for_each_later_truncation() {
        let mut truncations = Truncations::default();
        truncations.push(100, 10);
        let valid = [at(99, 5), at(150, 5), at(150, 10)].map(|at| at.valid_offset("b", &truncations));
        assert_eq!(valid, [99, 100, 150].map(Some));

        let mut positions = at(300, 5);
        positions.reflect("b", &truncations);
        assert_eq!(positions.valid_offset("b", &truncations), Some(300));
        assert_eq!(Vec::from_iter(positions.brokers()), [&("b".to_owned(), 300)]);

        truncations.push(200, 7);
        assert_eq!(positions.valid_offset("b", &truncations), Some(200), "even if the clock went back");
    }

    #[test]
    fn a_full_list_still_has_the_oldest_offset() {
        let mut truncations = Truncations::default();
        (1..=40).for_each(|n| truncations.push(n * 100, n.cast_signed()));

        assert_eq!(
            [0, 39, 40].map(|time_ms| truncations.lowest_after(time_ms)),
            [Some(100), Some(4000), None]
        );
        assert_eq!(Truncations::parse(Some(&truncations.to_string())), Some(truncations));
    }

    #[test]
    fn a_missing_field_is_empty_and_a_malformed_one_is_rejected() {
        assert_eq!(Truncations::parse(None), Some(Truncations::default()));
        for text in ["1", "1:x,", "1:-2,", &"1:2,".repeat(MAX_TRUNCATIONS + 1)] {
            assert_eq!(Truncations::parse(Some(text)), None, "{text}");
        }
    }
}
