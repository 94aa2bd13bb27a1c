//! The text of a manifest, in whichever encoding an editor or a shell has written it.

use std::path::Path;

use anyhow::Context;

/// The manifest of whoever has none yet: one name server, one broker, topics made by the first send.
pub const QUICKSTART: &str = include_str!("../../deploy/quickstart.yaml");

/// Reads a manifest's text.
///
/// # Errors
/// The file cannot be read, or is no text.
pub fn read(file: &Path) -> anyhow::Result<String> {
    text(file).with_context(|| format!("read manifest {}", file.display()))
}

/// The same for any file that a person has written; the caller says which.
pub fn text(file: &Path) -> anyhow::Result<String> {
    manifest::encoding::decode(&std::fs::read(file)?).map_err(anyhow::Error::msg)
}
