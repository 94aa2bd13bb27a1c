//! Quotes names in the commands that a remedy suggests.

/// Quotes a name for a command that users will paste. Topic and group names may contain `|`, and client IDs any text.
pub fn shell_word(name: &str) -> String {
    if !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "_-%+.".contains(c)) {
        return name.to_owned();
    }

    // Other characters would be invisible, or control the terminal.
    let is_printable = |c: char| c.is_ascii_graphic() || c.escape_debug().len() == 1;
    if name.chars().all(is_printable) {
        format!("'{}'", name.replace('\'', r"'\''"))
    } else {
        format!("$'{}'", name.as_bytes().escape_ascii())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_one_word_in_a_shell() {
        assert_eq!(
            ["%RETRY%g-1", "a|reboot", "it's", "", "订单 1", "it's\n\u{1b}"].map(shell_word),
            ["%RETRY%g-1", "'a|reboot'", r"'it'\''s'", "''", "'订单 1'", r"$'it\'s\n\x1b'"]
        );
    }
}
