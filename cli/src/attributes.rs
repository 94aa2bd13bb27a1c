//! The `--attribute` option of topics and consumer groups. The brokers validate keys and values.

use std::collections::BTreeMap;

/// Parses `KEY=VALUE`, or `+KEY=VALUE` as mqadmin writes it.
pub fn parse(text: &str) -> Result<(String, String), &'static str> {
    let pair = text.trim().trim_start_matches('+').split_once('=');
    match pair.map(|(key, value)| (key.trim(), value.trim())) {
        Some((key, value)) if !key.is_empty() && !key.starts_with('-') && !value.is_empty() => {
            Ok((key.to_owned(), value.to_owned()))
        }
        _ => Err("must be KEY=VALUE"),
    }
}

/// Collects attributes.
///
/// # Errors
/// A key has two different values.
pub fn collect(
    given: impl IntoIterator<Item = (String, String)>,
) -> anyhow::Result<BTreeMap<String, String>> {
    let mut attributes = BTreeMap::new();
    for (key, value) in given {
        if let Some(other) = attributes.insert(key.clone(), value.clone()).filter(|other| *other != value) {
            anyhow::bail!("{key} is given as {other} and as {value}; leave one out");
        }
    }
    Ok(attributes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attributes_are_pairs_with_one_value_per_key() {
        let pair = |value: &str| ("message.type".to_owned(), value.to_owned());
        for text in ["message.type=FIFO", "+message.type=FIFO", " message.type = FIFO"] {
            assert_eq!(parse(text), Ok(pair("FIFO")), "{text}");
        }
        for text in ["message.type", "-message.type=FIFO", "=FIFO", "message.type="] {
            assert_eq!(parse(text), Err("must be KEY=VALUE"), "{text}");
        }
        assert_eq!(collect([pair("FIFO"), pair("FIFO")]).unwrap(), [pair("FIFO")].into());
        assert_eq!(
            collect([pair("FIFO"), pair("LITE")]).unwrap_err().to_string(),
            "message.type is given as FIFO and as LITE; leave one out"
        );
    }
}
