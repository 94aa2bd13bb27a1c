//! Encoding and parsing of URL paths, query strings and forms.

use std::str::FromStr;

use client::format::parse_utc;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use crate::problem::{Problem, Result};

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
        self.get(name).ok_or_else(|| Problem::invalid(format!("{name} is empty; fill it in")))
    }

    pub fn choice(&self, name: &str, allowed: &[&str]) -> Result<Option<&str>> {
        match self.get(name) {
            Some(other) if !allowed.contains(&other) => {
                Err(Problem::invalid(format!("{name} is {other:?}; choose one of {}", allowed.join(", "))))
            }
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
            None => {
                Err(Problem::invalid(format!("{name} is {text:?}; write a time such as 2026-11-21T13:27")))
            }
        }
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
    text.parse().map_err(|_| Problem::invalid(format!("{name} is {text:?}; write a whole number from 0 up")))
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
}
