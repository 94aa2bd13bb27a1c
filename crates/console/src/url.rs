//! Encoding and parsing of URL paths, query strings and forms.

use std::str::FromStr;

use planner::Timestamp;

use crate::problem::{Problem, Result};

/// The fields of a query or a form, in their order.
#[derive(Clone, Default)]
pub struct Fields(Vec<(String, String)>);

impl Fields {
    pub fn parse(text: &str) -> Fields {
        let text = text.replace('+', " ");
        let pairs = text.split('&').filter_map(|pair| pair.split_once('='));
        Fields(pairs.map(|(name, value)| (decode(name), decode(value))).collect())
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
        match text.parse::<Timestamp>().or_else(|_| format!("{text}Z").parse()) {
            Ok(time) => Ok(Some(time.as_millisecond().max(0))),
            Err(_) => {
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
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    text.bytes()
        .map(|byte| if is_plain(byte) { char::from(byte).into() } else { format!("%{byte:02X}") })
        .collect()
}

pub fn decode(text: &str) -> String {
    let (mut bytes, mut rest) = (Vec::new(), text.as_bytes());
    while let [first, others @ ..] = rest {
        let digit = |at: usize| char::from(*others.get(at)?).to_digit(16);
        let (byte, length) = match (first, digit(0), digit(1)) {
            (b'%', Some(high), Some(low)) => ((high * 16 + low) as u8, 3),
            _ => (*first, 1),
        };
        bytes.push(byte);
        rest = &rest[length..];
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_text_survives_a_query() {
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
