//! Atomic replacement of a small file: a crash leaves the old or the new content, never a mixture.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use daemon::files::{self, Mode};

/// A file could not be replaced; the old one is untouched.
#[derive(Debug, thiserror::Error)]
#[error("replace {}: {source}", path.display())]
pub struct ReplaceError {
    /// The file.
    path: PathBuf,
    source: io::Error,
}

/// Replaces `path` with `content`, and creates its directory if needed. Durable on return. Blocks.
///
/// # Errors
/// [`ReplaceError`]. The caller should keep its old state and reject the change.
pub fn replace(path: &Path, content: &[u8]) -> Result<(), ReplaceError> {
    path.parent()
        .map_or(Ok(()), fs::create_dir_all)
        .and_then(|()| files::replace(path, content, Mode::Preserve))
        .map_err(|source| ReplaceError { path: path.to_owned(), source })
}

/// Runs blocking disk I/O from a handler without stalling the other connections on this thread.
pub fn blocking<T>(work: impl FnOnce() -> T) -> T {
    use tokio::runtime::{Handle, RuntimeFlavor};
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => remoting::wake_chain::blocking(work),
        // With a single-threaded test runtime or no runtime, there is no other thread to move work to.
        _ => work(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_is_created_with_its_directory_and_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("deep/er/file.json");
        replace(&path, b"one").unwrap();
        replace(&path, b"two").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"two");
        let names: Vec<_> =
            fs::read_dir(path.parent().unwrap()).unwrap().map(|e| e.unwrap().file_name()).collect();
        assert_eq!(names, ["file.json"]);
    }

    #[test]
    fn a_failure_names_the_file_and_leaves_it_alone() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        replace(&path, b"one").unwrap();
        fs::create_dir(dir.path().join("file.tmp")).unwrap();
        let error = replace(&path, b"two").unwrap_err().to_string();
        assert!(error.starts_with(&format!("replace {}: ", path.display())), "{error}");
        assert_eq!(fs::read(&path).unwrap(), b"one");
    }
}
