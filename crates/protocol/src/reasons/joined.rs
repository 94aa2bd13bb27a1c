//! Reads warnings back from the message in a cluster's status, which has only their texts.

use super::Warning;

/// Parses warnings of the form `Reason: text` that are joined by `; `. A text may contain that separator.
pub fn parse_warnings(joined: &str) -> Vec<Warning> {
    let mut warnings = Vec::new();
    for part in joined.split("; ").filter(|part| !part.is_empty()) {
        match (split_reason(part), warnings.last_mut()) {
            (None, Some(Warning::Other { text, .. })) => *text = format!("{text}; {part}"),
            (split, _) => {
                let (reason, text) = split.unwrap_or(("", part));
                warnings.push(Warning::Other { reason: reason.to_owned(), text: text.to_owned() });
            }
        }
    }
    warnings
}

fn split_reason(entry: &str) -> Option<(&str, &str)> {
    entry.split_once(": ").filter(|(reason, _)| {
        reason.starts_with(char::is_uppercase) && reason.chars().all(char::is_alphanumeric)
    })
}
