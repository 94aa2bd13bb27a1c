//! Reads a manifest in any encoding that an editor or shell may have written.

use std::io::Read;
use std::path::Path;

use anyhow::Context;

/// The built-in manifest: one name server, one broker, and topics that the first send creates.
pub const QUICKSTART: &str = include_str!("../../deploy/quickstart.yaml");

/// Reads a manifest's text.
///
/// # Errors
/// The file cannot be read, or is not text.
pub fn read(file: &Path) -> anyhow::Result<String> {
    text(file).with_context(|| format!("read manifest {}", file.display()))
}

/// Reads a manifest like [`read`], but `-` is standard input.
pub fn read_or_stdin(file: &Path) -> anyhow::Result<String> {
    input(file).with_context(|| format!("read manifest {}", file.display()))
}

/// Reads and decodes a text file, or standard input if the file is `-`.
pub fn input(file: &Path) -> anyhow::Result<String> {
    if file != Path::new("-") {
        return text(file);
    }
    let mut bytes = Vec::new();
    std::io::stdin().read_to_end(&mut bytes)?;
    decode(&bytes)
}

/// Reads and decodes any text file. The caller adds the file's name to errors.
pub fn text(file: &Path) -> anyhow::Result<String> {
    decode(&std::fs::read(file)?)
}

/// Also converts lines that end with a carriage return only, which `str::lines` would read as one line.
fn decode(bytes: &[u8]) -> anyhow::Result<String> {
    let text = manifest::encoding::decode(bytes)?;
    Ok(if text.trim_end().contains('\n') { text } else { text.replace("\r\n", "\n").replace('\r', "\n") })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_line_end_gives_the_same_lines() {
        for text in ["# a\nb\n", "# a\r\nb\r\n", "# a\rb\r", "# a\rb\r\n"] {
            assert_eq!(Vec::from_iter(decode(text.as_bytes()).unwrap().lines()), ["# a", "b"], "{text:?}");
        }
    }
}
