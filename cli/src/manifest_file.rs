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
    manifest::encoding::decode(&bytes).map_err(anyhow::Error::msg)
}

/// Reads and decodes any text file. The caller adds the file's name to errors.
pub fn text(file: &Path) -> anyhow::Result<String> {
    manifest::encoding::decode(&std::fs::read(file)?).map_err(anyhow::Error::msg)
}
