//! Compares the format strings of a translation, at compile time.

/// Panics unless `chinese` can be the translation of `english`.
pub const fn check(english: &str, chinese: &str) {
    assert!(is_chinese(chinese), "the second string must be the Chinese translation");
    assert!(!is_chinese(english), "the first string must be English");
    assert!(
        has_placeholders_of(english, chinese) && has_placeholders_of(chinese, english),
        "both languages must have the same placeholders"
    );
}

/// Returns whether the text has a character from U+3000 on: Chinese punctuation, ideographs or full-width forms.
const fn is_chinese(text: &str) -> bool {
    let mut rest = text.as_bytes();
    while let [byte, tail @ ..] = rest {
        if *byte >= 0xe3 {
            return true;
        }
        rest = tail;
    }
    false
}

/// Returns whether every `{placeholder}` of `other` occurs in `text`.
const fn has_placeholders_of(text: &str, other: &str) -> bool {
    let mut rest = other.as_bytes();
    while let [byte, tail @ ..] = rest {
        if *byte == b'{' && !contains_placeholder(text.as_bytes(), rest) {
            return false;
        }
        rest = tail;
    }
    true
}

/// Returns whether `text` contains the placeholder that `other` starts with.
const fn contains_placeholder(mut text: &[u8], other: &[u8]) -> bool {
    while let [_, tail @ ..] = text {
        let mut index = 0;
        while index < text.len() && index < other.len() && text[index] == other[index] {
            if other[index] == b'}' {
                return true;
            }
            index += 1;
        }
        text = tail;
    }
    false
}

#[cfg(test)]
mod tests {
    use std::panic::catch_unwind;

    use super::*;

    #[test]
    fn missing_translations_and_different_placeholders_are_rejected() {
        let cases = [
            ("Copy {from} to {to:?}…", "向 {to:?} 复制 {from}", true),
            ("Delete…", "Delete…", false),
            ("Delete", "", false),
            ("删除", "删除", false),
            ("Delete {topic}", "删除", false),
            ("Delete", "删除 {topic}", false),
            ("Delete {topic}", "删除 {topics}", false),
        ];
        for (english, chinese, is_accepted) in cases {
            assert_eq!(catch_unwind(|| check(english, chinese)).is_ok(), is_accepted, "{english}, {chinese}");
        }
    }
}
