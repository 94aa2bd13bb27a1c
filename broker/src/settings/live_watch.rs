//! Polls the live settings file once a second and submits it when it changes. Compares contents, because timestamps and
//! inodes are unreliable in a mounted ConfigMap.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::AsyncReadExt;
use tracing::warn;

use crate::lifecycle::Member;

/// Interval between reads of the file.
pub const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum size of the file in bytes.
const MAX_FILE: u64 = daemon::admin::MAX_CONFIG_SIZE as u64;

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
            tokio::time::sleep(POLL_INTERVAL).await;
            self.poll(&member).await;
        }
    }

    /// Reads the file and submits its text if it changed.
    pub async fn poll(&mut self, member: &Arc<Member>) {
        let text = match self.read().await {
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
        let member = member.clone();
        let from = self.file.display().to_string();
        self.seen = text.clone().or(self.seen.take());

        let work = move || {
            if let Some(text) = text {
                // The member logs a rejection itself.
                let _ = member.submit(&text, &from);
            }
            member.retry_save();
        };
        // Fails only on a panic, which is already reported.
        let _ = tokio::task::spawn_blocking(work).await;
    }

    /// Returns the file's text, if there is one.
    async fn read(&self) -> io::Result<Option<String>> {
        let file = match tokio::fs::File::open(&self.file).await {
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => file?,
        };

        let mut text = String::new();
        file.take(MAX_FILE + 1).read_to_string(&mut text).await?;
        if text.len() as u64 > MAX_FILE {
            return Err(io::Error::other(format!("it has more than {MAX_FILE} bytes")));
        }
        Ok(Some(text))
    }
}
