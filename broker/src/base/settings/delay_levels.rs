//! The `messageDelayLevel` setting: the delay of each level. Clients specify levels, not durations.

use std::fmt;

use protocol::bodies::subscription_group::CustomizedRetryPolicy;

/// Maximum number of levels. Each has its own queue.
const MAX_LEVELS: usize = 64;
/// Units and their milliseconds.
const UNITS: [(char, i64); 4] = [('s', 1_000), ('m', 60_000), ('h', 3_600_000), ('d', 86_400_000)];

/// The delays of levels 1 and up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DelayLevels(Vec<i64>);

impl Default for DelayLevels {
    fn default() -> Self {
        // The same delays as a group's default retry policy.
        DelayLevels(CustomizedRetryPolicy::default().next)
    }
}

impl DelayLevels {
    /// Describes the syntax of [`DelayLevels::parse`] for error messages.
    pub const ALLOWED: &str = "1 to 64 delays separated by spaces, such as 1s 10m 2h 1d";

    /// Reads delays separated by spaces, each a number and a unit.
    pub fn parse(text: &str) -> Option<DelayLevels> {
        let delay = |word: &str| {
            let (_, ms) = UNITS.iter().find(|(unit, _)| word.ends_with(*unit))?;
            let count: i64 =
                word[..word.len() - 1].parse().ok().filter(|count| (0..=1_000_000).contains(count))?;
            Some(count * ms)
        };

        let delays: Vec<i64> = text.split_ascii_whitespace().map(delay).collect::<Option<_>>()?;
        (1..=MAX_LEVELS).contains(&delays.len()).then_some(DelayLevels(delays))
    }

    /// Returns the highest level.
    pub fn last(&self) -> u32 {
        self.0.len() as u32
    }

    /// Returns the delay of a level in ms. Levels beyond the last use the last delay.
    pub fn delay_ms(&self, level: u32) -> i64 {
        let at = (level.max(1) as usize).min(self.0.len()) - 1;
        self.0[at]
    }
}

impl fmt::Display for DelayLevels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (number, delay) in self.0.iter().enumerate() {
            let fitting = UNITS.iter().rev().find(|(_, ms)| delay % ms == 0 && delay >= ms);
            let (unit, ms) = fitting.unwrap_or(&UNITS[0]);
            write!(f, "{}{}{unit}", if number > 0 { " " } else { "" }, delay / ms)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_are_parsed_and_formatted() {
        let levels = DelayLevels::default();
        assert_eq!(levels.to_string(), "1s 5s 10s 30s 1m 2m 3m 4m 5m 6m 7m 8m 9m 10m 20m 30m 1h 2h");
        assert_eq!((levels.last(), DelayLevels::parse(&levels.to_string())), (18, Some(levels.clone())));
        assert_eq!(
            [0, 1, 5, 18, 99].map(|level| levels.delay_ms(level)),
            [1_000, 1_000, 60_000, 7_200_000, 7_200_000]
        );
        assert_eq!(DelayLevels::parse(" 0s  90s 48h ").unwrap().to_string(), "0s 90s 2d");
        for wrong in ["", "1", "1x", "s", "-1s", "1s,2s", "9999999d", &"1s ".repeat(65), "1µ"] {
            assert_eq!(DelayLevels::parse(wrong), None, "{wrong}");
        }
    }
}
