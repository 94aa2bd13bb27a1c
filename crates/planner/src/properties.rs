//! The format of the configuration files that pods mount: one `key=value` per line.

use std::collections::BTreeMap;

/// Writes settings as a properties file.
pub fn text(settings: &BTreeMap<String, String>) -> String {
    settings.iter().map(|(key, value)| format!("{key}={value}\n")).collect()
}

/// Parses a file that [`text`] wrote. Returns `None` for any other format.
pub fn read(text: &str) -> Option<BTreeMap<String, String>> {
    let pair = |line: &str| line.split_once('=').map(|(key, value)| (key.to_owned(), value.to_owned()));
    text.lines().map(pair).collect()
}

pub(crate) fn put(settings: &mut BTreeMap<String, String>, key: &str, value: impl ToString) {
    settings.insert(key.to_owned(), value.to_string());
}

/// Returns the name of a pod's file.
pub(crate) fn file_name(pod: &str) -> String {
    format!("{pod}.properties")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn written_settings_round_trip_and_other_text_is_rejected() {
        let settings = BTreeMap::from([
            ("a".to_owned(), "1".to_owned()),
            ("listeners".to_owned(), "x=1,y=2".to_owned()),
        ]);
        assert_eq!(text(&settings), "a=1\nlisteners=x=1,y=2\n");
        assert_eq!(read(&text(&settings)), Some(settings));
        assert_eq!(read("a=1\n# theirs\n"), None);
    }
}
