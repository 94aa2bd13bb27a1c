//! Parses and formats times such as `2026-11-21T13:27:45.123Z`.

use std::time::Duration;

use client::format::parse_utc;
pub use client::format::utc as format;
use manifest::units::parse_duration_with_days;

/// Parses a time into Unix milliseconds: a timestamp as [`format()`] writes it, optionally shortened or with another
/// zone, or a duration ago such as `90m`.
pub fn parse(text: &str, now_ms: i64) -> Result<i64, String> {
    let ago = duration(text).ok().and_then(|ago| i64::try_from(ago.as_millis()).ok());
    ago.map(|ms| now_ms.saturating_sub(ms)).or_else(|| parse_utc(text)).ok_or_else(|| {
        "must be a time in UTC, as 2026-11-21T13:27:45Z or 2026-11-21, or how long ago, as 90m, 2h or 3d"
            .to_owned()
    })
}

/// Parses the value of a duration flag, such as `90s`, `1h30m` or `3d`.
pub fn duration(text: &str) -> Result<Duration, &'static str> {
    parse_duration_with_days(text.strip_prefix('+').unwrap_or(text))
        .ok_or("must be a duration of whole numbers with ms, s, m, h or d, such as 90s, 1h30m or 3d")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_written_in_utc() {
        let cases = [
            (0, "1970-01-01T00:00:00.000Z"),
            (-1, "1969-12-31T23:59:59.999Z"),
            (951_782_400_000, "2000-02-29T00:00:00.000Z"),
            (4_107_542_399_000, "2100-02-28T23:59:59.000Z"),
            (4_107_542_400_000, "2100-03-01T00:00:00.000Z"),
            (1_795_267_665_123, "2026-11-21T13:27:45.123Z"),
        ];
        for (ms, text) in cases {
            assert_eq!(format(ms), text);
        }
    }

    #[test]
    fn parses_timestamps_and_durations_ago() {
        let now = 1_795_267_665_123;
        let cases = [
            ("2026-11-21T13:27:45.123Z", Some(now)),
            ("2026-11-21T14:27:45.123+01:00", Some(now)),
            ("2026-11-21T13:27:45", Some(now - 123)),
            ("2026-11-21", Some(1_795_219_200_000)),
            ("90m", Some(now - 5_400_000)),
            ("3d", Some(now - 259_200_000)),
            ("1h30m", Some(now - 5_400_000)),
            ("yesterday", None),
            ("-2h", None),
            ("é", None),
            ("", None),
        ];
        for (text, expected) in cases {
            assert_eq!(parse(text, now).ok(), expected, "{text}");
        }
    }

    #[test]
    fn durations_combine_units_from_ms_to_days() {
        let cases = [
            ("500ms", Some(500)),
            ("+5m", Some(300_000)),
            ("1h30m", Some(5_400_000)),
            ("1d12h", Some(129_600_000)),
            ("5", None),
            ("-5m", None),
            ("1.5h", None),
            ("1w", None),
            ("99999999999999999d", None),
            ("", None),
        ];
        for (text, ms) in cases {
            assert_eq!(duration(text).ok(), ms.map(Duration::from_millis), "{text}");
        }
    }

    #[test]
    fn all_flags_accept_the_same_durations_and_times() {
        let durations = ["500ms", "1h30m", "1d"];
        let times = ["2026-11-21", "2026-11-21T13:27", "2026-11-21T14:27:45+01:00"];
        let both = [durations, times].concat();
        let cases: [(&str, &[&str]); 7] = [
            ("produce T --delay", &durations),
            ("migrate check --timeout", &durations),
            ("migrate check --route-time", &durations),
            ("access update app --rotate --overlap", &durations),
            ("produce T --deliver-at", &times),
            ("group reset G --to", &both),
            ("message find --key K --since", &both),
        ];
        for (flag, values) in cases {
            for value in values {
                let line = format!("gantry {flag} {value}");
                let parsed = <crate::Arguments as clap::Parser>::try_parse_from(line.split(' '));
                assert_eq!(parsed.err().map(|error| error.to_string()), None, "{line}");
            }
        }
    }
}
