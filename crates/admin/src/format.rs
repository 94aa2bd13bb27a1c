//! Human-readable formatting of sizes and times, such as `1.2 MiB` and `3.4 s`.

use std::error::Error;

use jiff::SignedDuration;
use jiff::civil::{DateTime, date};
use jiff::fmt::temporal::Pieces;

const EPOCH: DateTime = date(1970, 1, 1).at(0, 0, 0, 0);

/// Formats a size in the unit that leaves one to four digits before the point.
pub fn bytes(bytes: i64) -> String {
    if bytes < 1_024 {
        return format!("{bytes} B");
    }
    let units = ["KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
    let mut amount = bytes as f64 / 1_024.0;
    let mut unit = 0;
    // Past this it would be written as 1024.0.
    while amount >= 1_023.95 && unit + 1 < units.len() {
        amount /= 1_024.0;
        unit += 1;
    }
    format!("{amount:.1} {}", units[unit])
}

/// Formats a change of a size, with its sign.
pub fn signed_bytes(change: i64) -> String {
    match change {
        0 => bytes(0),
        1.. => format!("+{}", bytes(change)),
        _ => format!("-{}", bytes(change.saturating_abs())),
    }
}

/// Formats a duration given in ms in a single unit, rounded down.
pub fn rough_time(ms: i64) -> String {
    let seconds = ms.max(0) / 1_000;
    match seconds {
        ..120 => format!("{seconds} s"),
        120..7_200 => format!("{} min", seconds / 60),
        7_200..172_800 => format!("{} h", seconds / 3_600),
        _ => format!("{} days", seconds / 86_400),
    }
}

/// Formats a duration given in ms, with at most two units.
pub fn time(ms: i64) -> String {
    let seconds = ms / 1_000;
    match seconds {
        ..1 => format!("{ms} ms"),
        1..60 => format!("{}.{} s", seconds, ms % 1_000 / 100),
        60..3_600 => format!("{} m {} s", seconds / 60, seconds % 60),
        _ => format!("{} h {} m", seconds / 3_600, seconds / 60 % 60),
    }
}

/// Formats Unix milliseconds as an RFC 3339 time in UTC.
pub fn utc(ms: i64) -> String {
    match EPOCH.checked_add(SignedDuration::from_millis(ms)) {
        Ok(time) => format!("{time:.3}Z"),
        // Senders set the born time, so it can be any number. The calendar ends with the year 9999.
        Err(_) => format!("{ms} ms"),
    }
}

/// Parses an ISO 8601 date or time into milliseconds since 1970. A date means its midnight, and no offset means UTC.
pub fn parse_utc(text: &str) -> Option<i64> {
    let text = normalize_digits(text);
    let pieces = Pieces::parse(&text).ok()?;
    let offset = match pieces.to_numeric_offset() {
        Some(offset) => offset.seconds(),
        // There is no time zone database to look up a name such as `[Europe/Berlin]`.
        None if pieces.time_zone_annotation().is_some() => return None,
        None => 0,
    };
    let local = pieces.date().to_datetime(pieces.time().unwrap_or_default());
    (local.duration_since(EPOCH) - SignedDuration::from_secs(offset.into())).as_millis().try_into().ok()
}

/// Pads single digits, as in `2026-1-5T7:30`, and truncates a fraction to nanoseconds. jiff accepts neither form.
fn normalize_digits(text: &str) -> String {
    let mut normalized = String::new();
    for part in text.split_inclusive(|letter: char| !letter.is_ascii_digit()) {
        let (digits, separator) = part.split_at(part.bytes().take_while(u8::is_ascii_digit).count());
        normalized += &match digits.len() {
            _ if normalized.ends_with(['.', ',']) => format!("{digits:.9}{separator}"),
            1 => format!("0{part}"),
            _ => part.to_owned(),
        };
    }
    normalized
}

/// Returns whether a character can control a terminal, break a line, or change the direction of the text around it.
pub fn needs_escape(character: char) -> bool {
    // Unicode's Bidi_Control characters, and the line and paragraph separators U+2028 and U+2029.
    character.is_control()
        || matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Replaces each character that [`needs_escape`] with its escape, such as `\n` or `\u{1b}`. Escaping twice changes nothing.
pub fn one_line(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        if needs_escape(character) {
            escaped.extend(character.escape_default())
        } else {
            escaped.push(character)
        }
    }
    escaped
}

/// Formats an error with its chain of causes.
pub fn error_chain(error: &dyn Error) -> String {
    let chain = std::iter::successors(Some(error), |error| (*error).source());
    chain.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

/// Formats a count with a noun that has a regular plural, such as `1 message` or `2 messages`.
pub fn count(count: i64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Formats a count as `1 time` or `N times`.
pub fn times(count: i32) -> String {
    if count == 1 { "1 time".to_owned() } else { format!("{count} times") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_have_one_digit_after_the_point() {
        let cases = [
            (0, "0 B"),
            (1_023, "1023 B"),
            (1_024, "1.0 KiB"),
            (1_048_575, "1.0 MiB"),
            (5_452_596, "5.2 MiB"),
            (10 << 30, "10.0 GiB"),
            (i64::MAX, "8.0 EiB"),
        ];
        for (amount, expected) in cases {
            assert_eq!(bytes(amount), expected);
        }
    }

    #[test]
    fn dates_and_times_are_parsed_with_or_without_offset() {
        const MIDNIGHT: i64 = 1_795_219_200_000;
        let cases = [
            ("2026-11-21", Some(MIDNIGHT)),
            ("20261121", Some(MIDNIGHT)),
            ("2026-11-21T00:01", Some(MIDNIGHT + 60_000)),
            ("2026-11-21 01:00+01:00", Some(MIDNIGHT)),
            ("2026-11-21T01:00+01:00[Europe/Berlin]", Some(MIDNIGHT)),
            ("2026-11-21T1:0:2+1:0", Some(MIDNIGHT + 2_000)),
            ("2026-11-21T00:00:00.5Z", Some(MIDNIGHT + 500)),
            ("2026-11-21T00:00:00.1239999999999Z", Some(MIDNIGHT + 123)),
            ("1970-1-2T0:00Z", Some(86_400_000)),
            ("9999-12-31T23:59:59.999Z", Some(253_402_300_799_999)),
            ("2026-11-21T01:00[Europe/Berlin]", None),
            ("2026-02-29", None),
            ("2026-11", None),
            ("90m", None),
            ("é", None),
            ("", None),
        ];
        for (text, expected) in cases {
            assert_eq!(parse_utc(text), expected, "{text}");
        }
    }

    #[test]
    fn control_and_bidirectional_characters_are_escaped_and_scripts_are_not() {
        let escaped = r"a\n\t\u{1b}[31m\u{7f}\u{9b}\u{202e}\u{2066}\u{200f}\u{2028}";
        assert_eq!(one_line("a\n\t\x1b[31m\x7f\u{9b}\u{202e}\u{2066}\u{200f}\u{2028}"), escaped);
        for text in [escaped, "订单 grüß שלום 👩\u{200d}💻"] {
            assert_eq!(one_line(text), text);
        }
    }

    #[test]
    fn time_outside_the_calendar_is_written_as_a_number() {
        assert_eq!(utc(253_402_300_799_999), "9999-12-31T23:59:59.999Z");
        assert_eq!(utc(i64::MAX), "9223372036854775807 ms");
        assert_eq!(utc(i64::MIN), "-9223372036854775808 ms");
    }

    #[test]
    fn times_are_written_in_two_units_at_most() {
        let cases = [
            (0, "0 ms"),
            (999, "999 ms"),
            (1_250, "1.2 s"),
            (60_000, "1 m 0 s"),
            (3_599_999, "59 m 59 s"),
            (7_260_000, "2 h 1 m"),
        ];
        for (ms, expected) in cases {
            assert_eq!(time(ms), expected);
        }
    }
}
