//! Flushes the mock broker's log: in the background, or by group commit, where a thread syncs the log whenever
//! responses are pending and then sends them all.

use std::net::TcpStream;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use parking_lot::{Condvar, Mutex};

use super::Log;
use super::deferred::{AckPolicy, DeferredResponses, send};

/// The longest time between background flushes, as in the broker.
const FLUSH_INTERVAL: Duration = Duration::from_millis(500);
/// A log that has not grown for this long is flushed, so that a run pays for all that it wrote.
const IDLE_TIME: Duration = Duration::from_millis(25);

/// Starts the thread of the asynchronous flush; it ends with the process.
pub fn flush_in_background(log: Arc<Log>) {
    std::thread::spawn(move || {
        let mut flushed = 0;
        let mut clean_at = Instant::now();
        loop {
            let before = log.end();
            std::thread::sleep(IDLE_TIME);
            let end = log.end();

            if end > flushed && (end == before || clean_at.elapsed() >= FLUSH_INTERVAL) {
                exit_on_error(log.sync());
                flushed = end;
            }
            if end == flushed {
                clean_at = Instant::now();
            }
        }
    });
}

/// Defers responses until their records are flushed to disk.
pub struct Flusher {
    pending: Mutex<Vec<DeferredResponses>>,
    arrived: Condvar,
}

impl Flusher {
    /// Starts the thread; it ends with the process.
    pub fn start(log: Arc<Log>) -> Arc<Self> {
        let flusher = Arc::new(Self { pending: Mutex::new(Vec::new()), arrived: Condvar::new() });
        let handle = flusher.clone();
        std::thread::spawn(move || {
            loop {
                exit_on_error(handle.flush_once(&log));
            }
        });
        flusher
    }

    fn flush_once(&self, log: &Log) -> Result<()> {
        let mut pending = self.pending.lock();
        while pending.is_empty() {
            self.arrived.wait(&mut pending);
        }
        let group = std::mem::take(&mut *pending);
        drop(pending);
        log.sync()?;
        send(group);
        Ok(())
    }
}

impl AckPolicy for Flusher {
    fn defer(&self, stream: &Arc<TcpStream>, responses: Vec<u8>) {
        self.pending.lock().push(DeferredResponses { stream: stream.clone(), responses });
        self.arrived.notify_one();
    }
}

/// Nothing may be acknowledged after a failed sync.
fn exit_on_error(flushed: Result<()>) {
    if let Err(error) = flushed {
        eprintln!("mock: {error:#}");
        std::process::exit(1);
    }
}
