//! Parses and formats times such as `2026-11-21T13:27:45.123Z`.

pub use client::words::utc as format;
use planner::Timestamp;

/// Parses a time into Unix milliseconds: a timestamp as [`format()`] writes it, optionally shortened or with another
/// zone, or a duration ago such as `90m`.
pub fn parse(text: &str, now_ms: i64) -> Result<i64, String> {
    if let Some(ms) = span(text) {
        return Ok(now_ms.saturating_sub(ms));
    }
    let forms = [text.to_owned(), format!("{text}Z"), format!("{text}T00:00:00Z")];
    let time = forms.iter().find_map(|form| form.parse::<Timestamp>().ok());
    time.map(Timestamp::as_millisecond).ok_or_else(|| {
        "must be a time in UTC, as 2026-11-21T13:27:45Z or 2026-11-21, or how long ago, as 90m, 2h or 3d"
            .to_owned()
    })
}

/// Reads a length of time, such as `90m`, as ms.
pub fn span(text: &str) -> Option<i64> {
    let unit = match text.chars().last()? {
        's' => 1_000,
        'm' => 60_000,
        'h' => 3_600_000,
        'd' => 86_400_000,
        _ => return None,
    };
    text[..text.len() - 1].parse::<u32>().ok().map(|count| i64::from(count) * unit)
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
            ("yesterday", None),
            ("-2h", None),
            ("é", None),
            ("", None),
        ];
        for (text, expected) in cases {
            assert_eq!(parse(text, now).ok(), expected, "{text}");
        }
    }
}
