//! Polls the live settings file once a second and submits it when it changes. Compares contents, because timestamps and
//! inodes are unreliable in a mounted ConfigMap.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use daemon::admin::MAX_CONFIG_SIZE;
use daemon::files;
use remoting::ticks;
use tracing::warn;

use crate::server::lifecycle::Member;

/// Interval between reads of the file.
pub const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Watcher of a live settings file.
pub struct LiveWatch {
    file: PathBuf,
    /// The text that was submitted last.
    seen: Option<String>,
    /// The last read error, so that it is logged once.
    unreadable: Option<String>,
}

impl LiveWatch {
    /// Creates a watcher that has not read the file yet.
    pub fn new(file: PathBuf) -> LiveWatch {
        LiveWatch { file, seen: None, unreadable: None }
    }

    /// Polls the file until the future is dropped.
    pub async fn run(mut self, member: Arc<Member>) {
        loop {
            ticks::next(POLL_INTERVAL).await;
            self.poll(&member).await;
        }
    }

    /// Reads the file and submits its text if it changed.
    pub async fn poll(&mut self, member: &Arc<Member>) {
        let file = self.file.clone();
        let saver = member.clone();
        // One call does all the work of a poll that finds no change, because each call wakes two threads.
        let polled = tokio::task::spawn_blocking(move || read(&file).inspect(|_| saver.retry_save()));

        let text = match polled.await.unwrap_or_else(|e| Err(e.into())) {
            Ok(text) => text.filter(|text| self.seen.as_ref() != Some(text)),
            Err(e) => {
                let reason = e.to_string();
                if self.unreadable.as_ref() != Some(&reason) {
                    warn!(file = %self.file.display(), "cannot read the live settings file, retrying: {reason}");
                }
                self.unreadable = Some(reason);
                return;
            }
        };

        self.unreadable = None;
        let Some(text) = text else { return };
        self.seen = Some(text.clone());

        let member = member.clone();
        let from = self.file.display().to_string();
        // The member logs a rejection itself, and a panic is already reported.
        let _ = tokio::task::spawn_blocking(move || _ = member.submit(&text, &from)).await;
    }
}

/// Returns the file's text, if there is one.
fn read(path: &Path) -> io::Result<Option<String>> {
    match files::read_text(path, MAX_CONFIG_SIZE) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        text => text.map(Some),
    }
}
