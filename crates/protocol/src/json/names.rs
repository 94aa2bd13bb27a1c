//! Matches object keys to fields that are spelled differently. fastjson ignores case, `_` and `-`, and a leading `is`
//! on a boolean. Clients with other naming conventions (`ConsumerDataSet`, `consumer_data_set`) rely on this.

use serde_json::{Map, Value};

/// Returns the field that `name` matches, and whether the match needs a boolean value because an `is` prefix was
/// stripped.
pub(super) fn match_field(name: &str, fields: &[&'static str]) -> Option<(&'static str, bool)> {
    let find = |name: &str| fields.iter().copied().find(|field| letters(name).eq(letters(field)));
    find(name)
        .map(|field| (field, false))
        .or_else(|| find(name.strip_prefix("is")?).map(|field| (field, true)))
}

fn letters(name: &str) -> impl Iterator<Item = u8> {
    name.bytes().filter(|byte| !matches!(byte, b'_' | b'-')).map(|byte| byte.to_ascii_lowercase())
}

/// Returns the entries that match one of `fields`, at most one per field and under the field's name. An exact match
/// takes precedence. Null entries count as missing.
pub(super) fn matching_entries<'a>(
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
        if let Some((field, only_flags)) = match_field(name, fields)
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
            assert_eq!(match_field(name, &fields), field, "{name}");
        }
    }
}
