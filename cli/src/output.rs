//! Text and JSON output. Everything that the CLI prints goes through this module, which escapes control and
//! bidirectional characters: names, tags and server responses must not control a terminal or forge a line.
//!
//! If the reader of standard output exits, as `head` does, further output is discarded and the command still finishes
//! its work.

use std::fmt::{Display, Write as _};
use std::io::{self, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};

use admin::format::{needs_escape, one_line};
use clap::ValueEnum;
use serde::Serialize;

static STOPS_WHEN_CLOSED: AtomicBool = AtomicBool::new(false);

/// How a command writes its result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Human-readable text
    Text,
    /// JSON, for scripts
    Json,
}

/// Writes exactly one line to standard output. Line breaks in `text` are escaped.
pub fn line(text: &str) -> io::Result<()> {
    write((one_line(text) + "\n").as_bytes())
}

/// Writes several lines to standard output. Values that may contain line breaks must have been added through a table,
/// [`indented`] or [`joined`].
pub fn lines(text: &str) -> io::Result<()> {
    write((joined(text.split('\n')) + "\n").as_bytes())
}

/// Writes exactly one line to standard error. Ignores write errors, such as a full disk.
pub fn note(text: &str) {
    notes(&one_line(text));
}

/// Writes several lines to standard error; see [`lines`].
pub fn notes(text: &str) {
    let _ = io::stderr().write_all((joined(text.split('\n')) + "\n").as_bytes());
}

/// Writes a value as one line of JSON.
pub fn json(value: &impl Serialize) -> io::Result<()> {
    write((to_json(value)? + "\n").as_bytes())
}

/// Encodes a value as one line of JSON that is safe to print. A parser reads the original value.
pub fn to_json(value: &impl Serialize) -> serde_json::Result<String> {
    let json = serde_json::to_string(value)?;
    // serde_json has escaped all of ASCII's control characters except DEL.
    if json.is_ascii() && !json.contains('\x7f') {
        return Ok(json);
    }
    let (mut escaped, mut copied) = (String::with_capacity(json.len() + 1), 0);
    for (index, character) in json.char_indices() {
        if character >= '\x7f' && needs_escape(character) {
            let _ = write!(escaped, "{}\\u{:04x}", &json[copied..index], u32::from(character));
            copied = index + character.len_utf8();
        }
    }
    Ok(escaped + &json[copied..])
}

/// Writes data, such as a body or a manifest, unchanged to a file or a pipe, and escaped to a terminal.
pub fn raw(bytes: &[u8]) -> io::Result<()> {
    if io::stdout().is_terminal() { write(for_terminal(bytes).as_bytes()) } else { write(bytes) }
}

/// Puts each item on a line of its own.
pub fn joined(items: impl IntoIterator<Item = impl Display>) -> String {
    Vec::from_iter(items.into_iter().map(|item| one_line(&item.to_string()))).join("\n")
}

/// Puts each item on a new, indented line, to follow a heading.
pub fn indented(items: &[impl Display]) -> String {
    items.iter().map(|item| format!("\n  {}", one_line(&item.to_string()))).collect()
}

/// Makes writes fail once standard output is closed, with an error that [`is_closed`] recognizes. For commands that
/// change nothing and could otherwise run for a long time.
pub fn stop_when_closed() {
    STOPS_WHEN_CLOSED.store(true, Ordering::Relaxed);
}

/// Returns whether an error only means that the reader of standard output has exited.
pub fn is_closed(error: &anyhow::Error) -> bool {
    error.downcast_ref::<io::Error>().and_then(io::Error::get_ref).is_some_and(|source| source.is::<Closed>())
}

/// Distinguishes a closed standard output from a broken connection, which has the same error kind.
#[derive(Debug)]
struct Closed;

impl Display for Closed {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("standard output is closed")
    }
}

impl std::error::Error for Closed {}

/// Writes to standard output and flushes it, even if it is a pipe.
fn write(bytes: &[u8]) -> io::Result<()> {
    let mut out = io::stdout().lock();
    match out.write_all(bytes).and_then(|()| out.flush()) {
        Ok(()) => Ok(()),
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(io::Error::new(error.kind(), format!("write to standard output: {error}")))
        }
        Err(error) if STOPS_WHEN_CLOSED.load(Ordering::Relaxed) => Err(io::Error::new(error.kind(), Closed)),
        Err(_) => Ok(()),
    }
}

/// Escapes invalid UTF-8, and all control characters except line feeds and tabs.
fn for_terminal(bytes: &[u8]) -> String {
    let mut text = String::new();
    for chunk in bytes.utf8_chunks() {
        for part in chunk.valid().split_inclusive(['\n', '\t']) {
            let content = part.trim_end_matches(['\n', '\t']);
            text += &(one_line(content) + &part[content.len()..]);
        }
        text.extend(chunk.invalid().escape_ascii().map(char::from));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_is_safe_to_print_and_keeps_its_value() {
        let value = "订单\n\x1b\x7f\u{9b}\u{202e}";
        let json = to_json(&value).unwrap();
        assert_eq!(json, r#""订单\n\u001b\u007f\u009b\u202e""#);
        assert_eq!(serde_json::from_str::<String>(&json).unwrap(), value);
        assert_eq!(to_json(&"\x7f").unwrap(), r#""\u007f""#);
    }

    #[test]
    fn item_of_a_list_cannot_add_a_line() {
        assert_eq!(indented(&["a\nb", "c"]), "\n  a\\nb\n  c");
        assert_eq!(joined(["a\nb", "c"]), "a\\nb\nc");
    }

    #[test]
    fn raw_data_keeps_only_its_layout_on_a_terminal() {
        assert_eq!(for_terminal(b"a\tb\n\x1b]0;x\x07\r\xff\n"), "a\tb\n\\u{1b}]0;x\\u{7}\\r\\xff\n");
    }

    #[test]
    fn broken_connection_is_not_a_closed_output() {
        assert!(is_closed(&io::Error::new(io::ErrorKind::BrokenPipe, Closed).into()));
        assert!(!is_closed(&io::Error::from(io::ErrorKind::BrokenPipe).into()));
    }
}
