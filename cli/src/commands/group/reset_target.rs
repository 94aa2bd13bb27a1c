//! Parses the target of an offset reset (`--to`).

use std::time::{SystemTime, UNIX_EPOCH};

use client::groups::moves::Goal;

/// Reads `earliest`, `latest`, a time, so long ago, or an offset.
pub fn parse(text: &str) -> Result<Goal, String> {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    parse_at(text, i64::try_from(now.as_millis()).unwrap_or(i64::MAX))
}

fn parse_at(text: &str, now_ms: i64) -> Result<ResetTarget, String> {
    match text {
        "earliest" => return Ok(ResetTarget::Earliest),
        "latest" => return Ok(ResetTarget::Latest),
        _ => {}
    }
    if let Ok(offset @ 0..) = text.parse() {
        return Ok(ResetTarget::Offset(offset));
    }
    let time = ago(text).map(|ms| now_ms.saturating_sub(ms)).or_else(|| time(text));
    let usage = "write earliest, latest, a time such as 2026-12-21T07:30:00Z, so long ago as 90s, 10m, 2h or 3d, or an offset";
    match time {
        Some(0..) => Ok(Goal::Time(time.unwrap_or_default())),
        _ => Err(usage.to_owned()),
    }
}

/// Reads an amount of time with its unit, into ms.
fn ago(text: &str) -> Option<i64> {
    let (number, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let unit_ms = match unit {
        "s" => 1_000,
        "m" => 60_000,
        "h" => 3_600_000,
        "d" => 86_400_000,
        _ => return None,
    };
    if !number.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    number.parse::<i64>().ok()?.checked_mul(unit_ms)
}

/// Reads a time of RFC 3339, with or without its seconds and what is behind them, into ms since 1970.
fn time(text: &str) -> Option<i64> {
    let (date, rest) = text.split_once(['T', ' '])?;
    let zone_at = rest.find(['Z', '+', '-'])?;
    let (clock, zone) = rest.split_at(zone_at);
    let [year, month, day] = numbers(date, '-')?;
    let (clock, fraction) = clock.split_once('.').unwrap_or((clock, "0"));
    let [hour, minute, second] = numbers(clock, ':').or_else(|| {
        let [hour, minute] = numbers(clock, ':')?;
        Some([hour, minute, 0])
    })?;
    let is_time = (1970..=9999).contains(&year)
        && (1..=12).contains(&month)
        && (1..=days_in(year, month)).contains(&day)
        && hour < 24
        && minute < 60
        && second < 60;
    if !is_time || fraction.is_empty() || !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let millis: i64 = format!("{fraction:0<3}").get(..3)?.parse().ok()?;
    let east_minutes = match zone.split_at(1) {
        ("Z", "") => 0,
        (sign, offset) => {
            let [hours, minutes] =
                numbers(offset, ':').filter(|[hours, minutes]| *hours < 24 && *minutes < 60)?;
            (hours * 60 + minutes) * if sign == "-" { -1 } else { 1 }
        }
    };
    let minutes = (days(year, month, day) * 24 + hour) * 60 + minute - east_minutes;
    Some((minutes * 60 + second) * 1_000 + millis)
}

/// Reads numbers without signs between separators.
fn numbers<const COUNT: usize>(text: &str, separator: char) -> Option<[i64; COUNT]> {
    let number = |part: &str| {
        let is_number = !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
        part.parse::<i64>().ok().filter(|_| is_number)
    };
    text.split(separator).map(number).collect::<Option<Vec<_>>>()?.try_into().ok()
}

fn days_in(year: i64, month: i64) -> i64 {
    let next = if month == 12 { days(year + 1, 1, 1) } else { days(year, month + 1, 1) };
    next - days(year, month, 1)
}

/// Returns the days from 1970 to a Gregorian date. Years begin in March here, so that the leap day is the last one.
fn days(year: i64, month: i64, day: i64) -> i64 {
    let year = if month <= 2 { year - 1 } else { year };
    let month_from_march = (month + 9) % 12;
    let leap_days = year / 4 - year / 100 + year / 400;
    365 * year + leap_days + (153 * month_from_march + 2) / 5 + day - 1 - 719_468
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_keywords_times_and_offsets() {
        const NOW: i64 = 1_795_267_665_123;
        let cases = [
            ("earliest", Goal::Earliest),
            ("latest", Goal::Latest),
            ("0", Goal::Offset(0)),
            ("1200", Goal::Offset(1200)),
            ("90s", Goal::Time(NOW - 90_000)),
            ("3d", Goal::Time(NOW - 259_200_000)),
            ("1970-01-01T00:00Z", Goal::Time(0)),
            ("2026-11-21T13:27:45.123Z", Goal::Time(NOW)),
            ("2026-11-21T14:27:45.1239+01:00", Goal::Time(NOW)),
            ("2026-11-21 08:57:45.123-04:30", Goal::Time(NOW)),
            ("2000-02-29T00:00:00Z", Goal::Time(951_782_400_000)),
            ("2100-02-28T23:59:59Z", Goal::Time(4_107_542_399_000)),
        ];
        for (text, target) in cases {
            assert_eq!(parse_at(text, NOW), Ok(target), "{text}");
        }
    }

    #[test]
    fn invalid_target_is_rejected_with_usage() {
        let wrong = [
            "",
            "-1",
            "soon",
            "m",
            "5w",
            "-5m",
            "ü",
            "2026-11-21",
            "2026-11-21T13:27:45",
            "2026-02-29T00:00Z",
            "2026-13-01T00:00Z",
            "2026-11-21T24:00Z",
            "2026-11-21T13:27:45.Z",
            "2026-11-21T13:27Z1",
            "99999999999999999d",
            "2026-11-21T13:27:45+1:",
            "1969-12-31T23:59Z",
            "1970-01-01T00:00+01:00",
        ];
        for text in wrong {
            let error = parse_at(text, 1_000).unwrap_err();
            assert!(error.starts_with("write earliest, latest, a time such as"), "{text}: {error}");
        }
    }

    #[test]
    fn formatted_time_round_trips() {
        for ms in (0..4_000_000_000_000).step_by(9_876_543_210) {
            assert_eq!(time(&crate::utc::format(ms)), Some(ms));
        }
    }
}
