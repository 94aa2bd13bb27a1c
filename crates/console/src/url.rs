//! Encoding and parsing of URL paths, query strings and forms.

use std::str::FromStr;

use admin::format::{parse_utc, utc};
use jiff::fmt::temporal::Pieces;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use crate::problem::{Problem, Result};
use crate::text::t;

/// The fields of a query or a form, in their order.
#[derive(Clone, Default)]
pub struct Fields(Vec<(String, String)>);

impl Fields {
    pub fn parse(text: &str) -> Fields {
        let pairs = text.split('&').filter(|pair| pair.contains('='));
        Fields(pairs.flat_map(|pair| form_urlencoded::parse(pair.as_bytes()).into_owned()).collect())
    }

    pub fn all(&self, name: &str) -> Vec<&str> {
        self.0.iter().filter(|(known, _)| known == name).map(|(_, value)| value.as_str()).collect()
    }

    /// Returns a field as it was typed; a missing one is empty.
    pub fn verbatim(&self, name: &str) -> &str {
        self.all(name).first().copied().unwrap_or_default()
    }

    /// Returns a field without the spaces around it, unless it is empty.
    pub fn get(&self, name: &str) -> Option<&str> {
        Some(self.verbatim(name).trim()).filter(|value| !value.is_empty())
    }

    pub fn required(&self, name: &str) -> Result<&str> {
        self.get(name)
            .ok_or_else(|| Problem::invalid(t!("{name} is empty; fill it in", "{name} 为空，请填写")))
    }

    pub fn choice(&self, name: &str, allowed: &[&str]) -> Result<Option<&str>> {
        match self.get(name) {
            Some(other) if !allowed.contains(&other) => Err(Problem::invalid(t!(
                "{name} is {other:?}; choose one of {allowed}",
                "{name} 的值为 {other:?}，请选择以下之一：{allowed}",
                allowed = allowed.join(", ")
            ))),
            chosen => Ok(chosen),
        }
    }

    pub fn number<T: FromStr>(&self, name: &str) -> Result<Option<T>> {
        self.get(name).map(|text| number(name, text)).transpose()
    }

    /// Parses a field as a time in Unix milliseconds. Without a time zone it is UTC.
    pub fn time(&self, name: &str) -> Result<Option<i64>> {
        let Some(text) = self.get(name) else { return Ok(None) };
        match parse_utc(text) {
            Some(ms) => Ok(Some(ms.max(0))),
            None => Err(Problem::invalid(t!(
                "{name} is {text:?}; write a time such as 2026-11-21T13:27",
                "{name} 的值为 {text:?}，请填写时间，例如 2026-11-21T13:27"
            ))),
        }
    }

    /// Returns the time that [`Fields::time`] reads, written in the time zone in which it was entered.
    pub fn describe_time(&self, name: &str) -> Result<Option<String>> {
        let offset = self.get(name).and_then(|text| Pieces::parse(text).ok()?.to_numeric_offset());
        Ok(self.time(name)?.map(|ms| match offset.map_or(0, |offset| i64::from(offset.seconds()) / 60) {
            0 => utc(ms),
            minutes => {
                let local = utc(ms + minutes * 60_000).replace('T', " ").replace(".000", "").replace('Z', "");
                let zone = format!("{}:{:02}", minutes.abs() / 60, minutes.abs() % 60).replace(":00", "");
                format!("{local} UTC{}{zone}", if minutes < 0 { '-' } else { '+' })
            }
        }))
    }

    /// Returns the query with one field replaced.
    pub fn with(&self, name: &str, value: &str) -> String {
        let others = self.0.iter().filter(|(known, value)| known != name && !value.is_empty());
        let others: String =
            others.map(|(name, value)| format!("{}={}&", encode(name), encode(value))).collect();
        format!("?{others}{name}={}", encode(value))
    }
}

pub fn number<T: FromStr>(name: &str, text: &str) -> Result<T> {
    text.parse().map_err(|_| {
        Problem::invalid(t!(
            "{name} is {text:?}; write a non-negative integer",
            "{name} 的值为 {text:?}，请填写非负整数"
        ))
    })
}

pub fn path(segments: &[&str]) -> String {
    segments.iter().map(|segment| format!("/{}", encode(segment))).collect()
}

pub fn encode(text: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
    utf8_percent_encode(text, ESCAPED).to_string()
}

pub fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_without_a_value_is_ignored() {
        assert_eq!(Fields::parse("topic&topic=T").all("topic"), ["T"]);
    }

    #[test]
    fn any_text_round_trips_through_a_query() {
        for text in ["%DLQ%ab", "a+b c&d=e", "é/?#\"<", "%", "%4"] {
            assert_eq!(Fields::parse(&Fields::parse("q=old").with("q", text)[1..]).all("q"), [text]);
        }
        assert_eq!(decode("%zz%4"), "%zz%4");
    }

    #[test]
    fn a_time_is_read_as_browsers_send_it() {
        let fields = Fields::parse("a=1970-01-01T00%3A01&b=1970-01-01T01:00:02%2B01:00&c=soon");
        assert_eq!(["a", "b", "d"].map(|name| fields.time(name).unwrap()), [Some(60_000), Some(2_000), None]);
        assert!(fields.time("c").is_err());
    }

    #[test]
    fn a_time_is_described_in_the_zone_in_which_it_was_entered() {
        let cases = [
            ("2026-11-21T13:10", "2026-11-21T13:10:00.000Z"),
            ("2026-11-21T03:10+08:00", "2026-11-21 03:10:00 UTC+8"),
            ("2026-11-21T23:10:05.5-03:30", "2026-11-21 23:10:05.500 UTC-3:30"),
        ];
        for (entered, described) in cases {
            let fields = Fields::parse(&format!("time={}", encode(entered)));
            assert_eq!(fields.describe_time("time").unwrap().unwrap(), described);
        }
    }
}
