//! Chinese for the sentences that the `client` crate writes in English for the CLI and the console.

use super::template::check;

/// Placeholders whose value is a sentence itself. Every other value is a name or a number, and is never translated.
const NESTED: [&str; 3] = ["problem", "role", "source"];
/// Maximum depth of nested sentences.
const MAX_DEPTH: usize = 4;

/// English patterns with their translations. The first match is used.
const SENTENCES: &[(&str, &str)] = &[
    ("master", "主节点"),
    ("slave", "从节点"),
    ("no broker is registered", "没有已注册的 Broker"),
    ("topic {topic} does not exist", "主题 {topic} 不存在"),
    ("consumer group {group} does not exist", "消费者组 {group} 不存在"),
];

const _: () = {
    let mut rest = SENTENCES;
    while let [(english, chinese), tail @ ..] = rest {
        check(english, chinese);
        rest = tail;
    }
};

/// Returns the Chinese for a sentence, or the sentence itself if no pattern matches.
pub fn translate(sentence: &str) -> String {
    translate_nested(sentence, MAX_DEPTH)
}

fn translate_nested(sentence: &str, depth: usize) -> String {
    let mut known = SENTENCES.iter().filter(|_| depth > 0);
    let Some((values, chinese)) =
        known.find_map(|(english, chinese)| Some((capture(english, sentence)?, chinese)))
    else {
        return sentence.to_owned();
    };
    let value = |name| match values.iter().find(|(known, _)| *known == name) {
        Some((_, value)) if NESTED.contains(&name) => translate_nested(value, depth - 1),
        found => found.map(|(_, value)| (*value).to_owned()).unwrap_or_default(),
    };
    let parts = chinese.split(['{', '}']).enumerate();
    parts.map(|(index, part)| if index % 2 == 0 { part.to_owned() } else { value(part) }).collect()
}

/// Matches a sentence against a pattern, and returns the shortest value for each placeholder.
fn capture<'a>(pattern: &'a str, sentence: &'a str) -> Option<Vec<(&'a str, &'a str)>> {
    let mut parts = pattern.split(['{', '}']).peekable();
    let (mut rest, mut values) = (sentence.strip_prefix(parts.next()?)?, Vec::new());
    while let (Some(name), Some(literal)) = (parts.next(), parts.next()) {
        let (value, tail) = match parts.peek() {
            Some(_) => rest.split_once(literal)?,
            None => (rest.strip_suffix(literal)?, ""),
        };
        values.push((name, value));
        rest = tail;
    }
    rest.is_empty().then_some(values)
}
