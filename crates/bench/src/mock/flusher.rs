//! Group commit for the mock broker: a thread that syncs the log whenever responses are pending, and then sends them
//! all.

use std::net::TcpStream;
use std::sync::Arc;

use anyhow::Result;
use parking_lot::{Condvar, Mutex};

use super::Ring;
use super::deferred::{AckPolicy, DeferredResponses, send};

/// Defers responses until their records are flushed to disk.
pub struct Flusher {
    pending: Mutex<Vec<DeferredResponses>>,
    arrived: Condvar,
}

impl Flusher {
    /// Starts the thread; it ends with the process.
    pub fn start(ring: Arc<Ring>) -> Arc<Self> {
        let flusher = Arc::new(Self { pending: Mutex::new(Vec::new()), arrived: Condvar::new() });
        let handle = flusher.clone();
        std::thread::spawn(move || {
            loop {
                if let Err(error) = handle.flush_once(&ring) {
                    // Nothing may be acknowledged after a failed sync.
                    eprintln!("mock: {error:#}");
                    std::process::exit(1);
                }
            }
        });
        flusher
    }

    fn flush_once(&self, ring: &Ring) -> Result<()> {
        let mut pending = self.pending.lock();
        while pending.is_empty() {
            self.arrived.wait(&mut pending);
        }
        let group = std::mem::take(&mut *pending);
        drop(pending);
        ring.sync()?;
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
