//! Which field a name of an object means when it is no field's exactly. fastjson compares letters and digits only:
//! case, `_` and `-` do not count, nor does a leading `is` before the name of a flag. Clients in languages with other
//! habits (`ConsumerDataSet`, `consumer_data_set`) rely on it.

use serde_json::{Map, Value};

/// Returns the field that `name` spells otherwise; `is` tells whether it holds only for a flag.
pub(super) fn spelt_otherwise(name: &str, fields: &[&'static str]) -> Option<(&'static str, bool)> {
    let find = |name: &str| fields.iter().copied().find(|field| letters(name).eq(letters(field)));
    find(name)
        .map(|field| (field, false))
        .or_else(|| find(name.strip_prefix("is")?).map(|field| (field, true)))
}

fn letters(name: &str) -> impl Iterator<Item = u8> {
    name.bytes().filter(|byte| !matches!(byte, b'_' | b'-')).map(|byte| byte.to_ascii_lowercase())
}

/// Returns the entries that mean one of `fields`, under the field's own name and each once: a name that fits exactly
/// beats others. Entries that are null count as missing.
pub(super) fn fitted<'a>(
    entries: &'a Map<String, Value>,
    fields: &[&'static str],
) -> Vec<(&'a str, &'a Value)> {
    let present = || entries.iter().filter(|(_, entry)| !entry.is_null());
    let mut found: Vec<(&str, &Value)> = present()
        .filter(|(name, _)| fields.contains(&name.as_str()))
        .map(|(name, entry)| (name.as_str(), entry))
        .collect();
    if found.len() == entries.len() {
        return found;
    }
    for (name, entry) in present().filter(|(name, _)| !fields.contains(&name.as_str())) {
        if let Some((field, only_flags)) = spelt_otherwise(name, fields)
            && (!only_flags || is_flag(entry))
            && found.iter().all(|(taken, _)| *taken != field)
        {
            found.push((field, entry));
        }
    }
    found
}

fn is_flag(entry: &Value) -> bool {
    entry.is_boolean() || entry.as_str().is_some_and(|text| matches!(text, "true" | "false"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_letters_and_digits_of_a_name_count() {
        let fields = ["clientID", "withoutSub", "queue2"];
        for (name, field) in [
            ("ClientId", Some(("clientID", false))),
            ("client_id", Some(("clientID", false))),
            ("CLIENT-ID", Some(("clientID", false))),
            ("isWithoutSub", Some(("withoutSub", true))),
            ("is_without_sub", Some(("withoutSub", true))),
            ("IsWithoutSub", None),
            ("client", None),
            ("clientIDs", None),
            ("Queue2", Some(("queue2", false))),
            ("is", None),
            ("", None),
        ] {
            assert_eq!(spelt_otherwise(name, &fields), field, "{name}");
        }
    }
}
