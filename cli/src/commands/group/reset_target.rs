//! Parses the target of an offset reset (`--to`).

use admin::groups::reset::ResetTarget;

use crate::time::{self, Time};

/// The value of `--to`.
#[derive(Clone)]
pub struct Destination {
    text: String,
    target: ResetTarget,
}

impl Destination {
    /// Returns the target. If it is a time, first prints how it was understood.
    pub fn announce(&self) -> ResetTarget {
        if let ResetTarget::Time(ms) = self.target {
            Time { text: self.text.clone(), ms }.announce("--to");
        }
        self.target
    }
}

/// Parses `earliest`, `latest`, a timestamp, a duration ago, or an offset.
pub fn parse(text: &str) -> Result<Destination, String> {
    parse_at(text, client::now_ms()).map(|target| Destination { text: text.to_owned(), target })
}

fn parse_at(text: &str, now_ms: i64) -> Result<ResetTarget, String> {
    let usage = "write earliest, latest, a time such as 2026-12-21T07:30:00Z, epoch milliseconds, a duration ago such as \
                 90s, 1h30m or 3d, or an offset";
    match (text.trim().to_lowercase().as_str(), text.trim().parse(), time::parse(text, now_ms)) {
        ("earliest", ..) => Ok(ResetTarget::Earliest),
        ("latest", ..) => Ok(ResetTarget::Latest),
        (_, Ok(offset @ 0..), _) if !time::is_epoch_ms(text) => Ok(ResetTarget::Offset(offset)),
        (.., Ok(ms @ 0..)) => Ok(ResetTarget::Time(ms)),
        _ => Err(usage.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_keywords_times_and_offsets() {
        const NOW: i64 = 1_795_267_665_123;
        let cases = [
            ("earliest", ResetTarget::Earliest),
            ("latest", ResetTarget::Latest),
            ("0", ResetTarget::Offset(0)),
            ("1200", ResetTarget::Offset(1200)),
            ("90s", ResetTarget::Time(NOW - 90_000)),
            ("3d", ResetTarget::Time(NOW - 259_200_000)),
            ("1h30m", ResetTarget::Time(NOW - 5_400_000)),
            ("20261121", ResetTarget::Offset(20_261_121)),
            ("1795267665", ResetTarget::Offset(1_795_267_665)),
            ("1795267665123", ResetTarget::Time(NOW)),
            ("LATEST", ResetTarget::Latest),
            ("2026-11-21 13:27:45", ResetTarget::Time(NOW - 123)),
            ("2026-11-21", ResetTarget::Time(1_795_219_200_000)),
            ("2026-11-21T13:27:45", ResetTarget::Time(NOW - 123)),
            ("1970-01-01T00:00Z", ResetTarget::Time(0)),
            ("2026-11-21T13:27:45.123Z", ResetTarget::Time(NOW)),
            ("2026-11-21T14:27:45.1239+01:00", ResetTarget::Time(NOW)),
            ("2026-11-21 08:57:45.123-04:30", ResetTarget::Time(NOW)),
            ("2000-02-29T00:00:00Z", ResetTarget::Time(951_782_400_000)),
            ("2100-02-28T23:59:59Z", ResetTarget::Time(4_107_542_399_000)),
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
            assert_eq!(parse_at(&crate::time::format(ms), 0), Ok(ResetTarget::Time(ms)));
        }
    }
}
