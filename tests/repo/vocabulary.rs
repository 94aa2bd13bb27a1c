//! Rejects everyday words that stand in for standard terms. The rule is in `docs/internals/style.md`.

use std::fs;

use crate::docs::files;
use crate::layers::root;

/// Each rejected word or phrase, in lower case, with what to write instead.
const REJECTED: &[(&str, &str)] = &[
    ("anew", "again, recreate"),
    ("duty", "role"),
    ("duties", "roles"),
    ("mend", "fix, repair"),
    ("mends", "fixes, repairs"),
    ("mended", "fixed, repaired"),
    ("owing", "pending"),
    ("patience", "timeout"),
    ("trying on", "retrying"),
    ("unfold", "decompress"),
    ("unfolded", "decompressed"),
    ("whoever", "the name of the component"),
    ("p\u{a7}", "the fact itself, or a link to docs/internals/protocol.md"),
];

/// Released text that contains a rejected word: a JSON key, a flag, and messages that golden files record.
const RELEASED: &[&str] = &["\"duty\":", "--patience", "whoever can read its network"];

/// Splits text into lower-case words, also inside `snake_case` and `CamelCase` names, with a space around each.
fn words(text: &str) -> String {
    let mut words = String::from(" ");
    let mut after_lower_case = false;
    for letter in text.chars() {
        if letter.is_uppercase() && after_lower_case {
            words.push(' ');
        }
        let is_part_of_word = letter.is_alphabetic() || letter == '\u{a7}';
        words.push(if is_part_of_word { letter.to_ascii_lowercase() } else { ' ' });
        after_lower_case = letter.is_lowercase();
    }
    words + " "
}

fn rejected_in(line: &str) -> Vec<(&'static str, &'static str)> {
    let words = words(&RELEASED.iter().fold(line.to_owned(), |line, text| line.replace(text, " ")));
    REJECTED.iter().copied().filter(|(word, _)| words.contains(&format!(" {word} "))).collect()
}

#[test]
fn code_charts_and_docs_use_standard_terms() {
    let mut found = Vec::new();
    for file in files() {
        let is_checked = file.ends_with(".rs") || file.ends_with(".md") || file.starts_with("charts/");
        if !is_checked || file == file!() || root().join(&file).is_dir() {
            continue;
        }
        for (index, line) in fs::read_to_string(root().join(&file)).unwrap().lines().enumerate() {
            for (word, instead) in rejected_in(line) {
                found.push(format!("{file}:{}: `{word}`; write: {instead}", index + 1));
            }
        }
    }
    assert_eq!(found, Vec::<String>::new());
}

#[test]
fn words_are_found_inside_names_but_not_inside_other_words() {
    for line in ["struct NextDuty;", "const MAX_PATIENCE: u8", "fn make_anew()", "Trying on", "(P\u{a7}4.1)"]
    {
        assert_eq!(rejected_in(line).len(), 1, "{line}");
    }
    assert_eq!(rejected_in("showing a recommendation, retrying once"), []);
}
