//! Lets other tasks pass work to a connection: frames to send, and tokens that wake suspended requests. The
//! connection's own task processes both, so a handler only ever runs on that task.

use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use tokio::sync::Notify;

/// Maximum bytes of unsolicited frames that may be queued for a connection.
const MAX_FRAME_BYTES: usize = 256 * 1024;

/// The mailbox of one connection.
#[derive(Debug, Default)]
pub struct Mailbox {
    inner: Mutex<Inner>,
    notify: Notify,
    has_items: AtomicBool,
    closing: AtomicBool,
}

#[derive(Debug, Default)]
struct Inner {
    frames: Vec<u8>,
    tokens: Vec<u64>,
}

impl Mailbox {
    /// Lets `encode` append frames to the send queue. Returns false without sending if the connection is closing, or if
    /// the peer is so slow that 256 KiB are already queued.
    pub fn send(&self, encode: impl FnOnce(&mut Vec<u8>)) -> bool {
        self.send_within(MAX_FRAME_BYTES, encode)
    }

    /// Queues frames like [`Mailbox::send`], unless more than `limit` bytes are already queued.
    pub fn send_within(&self, limit: usize, encode: impl FnOnce(&mut Vec<u8>)) -> bool {
        let mut inner = self.inner.lock();
        if inner.frames.len() > limit || self.closing.load(Ordering::Relaxed) {
            return false;
        }
        encode(&mut inner.frames);
        drop(inner);
        self.wake();
        true
    }

    /// Queues a token, which the session receives in [`crate::Session::on_token`]. The number of tokens is bounded by
    /// the session's suspended requests.
    pub fn token(&self, token: u64) {
        self.inner.lock().tokens.push(token);
        self.wake();
    }

    /// Closes the connection after its queued frames have been sent.
    pub fn close(&self) {
        self.closing.store(true, Ordering::Relaxed);
        self.wake();
    }

    fn wake(&self) {
        self.has_items.store(true, Ordering::Release);
        self.notify.notify_one();
    }

    /// Waits until the mailbox has something to process.
    pub(crate) async fn filled(&self) {
        while !self.has_items.load(Ordering::Acquire) {
            self.notify.notified().await;
        }
    }

    pub(crate) fn has_items(&self) -> bool {
        self.has_items.load(Ordering::Acquire)
    }

    pub(crate) fn is_closing(&self) -> bool {
        self.closing.load(Ordering::Relaxed)
    }

    /// Drains the mailbox: appends frames to `out` and tokens to `tokens`. Called by the task that runs the connection.
    pub fn take(&self, out: &mut Vec<u8>, tokens: &mut Vec<u64>) {
        self.has_items.store(false, Ordering::Release);
        let mut inner = self.inner.lock();
        if out.is_empty() {
            std::mem::swap(out, &mut inner.frames);
        } else {
            out.append(&mut inner.frames);
        }
        tokens.append(&mut inner.tokens);
    }
}
