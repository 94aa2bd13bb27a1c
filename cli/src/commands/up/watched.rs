//! Polls a manifest file for edits while its cluster runs.

use std::path::{Path, PathBuf};
use std::time::Duration;

use manifest::Bundle;
use tokio::time::sleep;

use crate::manifest_file;

/// An edit is accepted when two consecutive polls read the same content, so that a partly written file is ignored.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// A manifest file that is watched for edits.
pub struct WatchedFile {
    path: PathBuf,
    /// The content last handled, whether or not it was valid.
    handled: Content,
    /// The content read by the last poll.
    last_read: Content,
}

/// A file's text, or why it cannot be read.
type Content = Result<String, String>;

impl WatchedFile {
    /// Watches a file whose current content, `text`, has already been handled.
    pub fn new(path: &Path, text: String) -> WatchedFile {
        WatchedFile { path: path.to_owned(), last_read: Ok(text.clone()), handled: Ok(text) }
    }

    /// Waits for the next edit and returns the manifest. Safe to cancel.
    ///
    /// # Errors
    /// The edited file is unreadable or invalid. The next call waits for another edit.
    pub async fn edited(&mut self) -> Result<Bundle, Vec<String>> {
        loop {
            sleep(POLL_INTERVAL).await;
            let now = read(&self.path);
            let complete = now == self.last_read;
            self.last_read = now;
            if complete && self.last_read != self.handled {
                self.handled = self.last_read.clone();
                return match &self.handled {
                    Ok(text) => manifest::load_all(text)
                        .map_err(|problems| problems.0.iter().map(ToString::to_string).collect()),
                    Err(why) => Err(vec![why.clone()]),
                };
            }
        }
    }
}

fn read(path: &Path) -> Content {
    manifest_file::read(path).map_err(|error| format!("{error:#}"))
}
