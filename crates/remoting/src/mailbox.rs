//! Lets other tasks pass work to a connection: frames to send, and tokens that wake suspended requests. The
//! connection's own task processes both, so a handler only ever runs on that task.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use tls::Socket;
use tokio::sync::Notify;

use crate::holders::Caller;
use crate::limits::{Limits, Stats};
use crate::memory::{Account, Pool, Reservation};
use crate::transfers::{Claim, Claimant, MIN_PROGRESS_BYTES, Transfers};

/// Maximum bytes of unsolicited frames that may be queued for a connection.
const MAX_FRAME_BYTES: usize = 256 * 1024;
/// Queued bytes that do not count against `maxBufferedBytes`, so that notifications arrive even if it is exhausted.
const FREE_FRAME_BYTES: usize = 4 * 1024;

type UnreadCheck = Box<dyn Fn() -> Option<u64> + Send>;

/// The mailbox of one connection.
pub struct Mailbox {
    inner: Mutex<Inner>,
    notify: Notify,
    has_items: AtomicBool,
    closing: AtomicBool,
    draining: AtomicBool,
    evicted: AtomicBool,
    /// `None` for a mailbox that belongs to no server's connection.
    account: Option<Account>,
    claimant: Arc<Claimant>,
    upstream_claimant: Arc<Claimant>,
    /// For each [`crate::link::Link`] of the connection, [`Socket::unread_check`].
    links: Mutex<Vec<UnreadCheck>>,
    /// See [`Mailbox::cover`].
    covers: Mutex<Vec<Claim>>,
    has_covers: AtomicBool,
}

impl Default for Mailbox {
    fn default() -> Mailbox {
        let unlimited = Transfers::new(usize::MAX, Arc::default()).claimant(Caller::Member);
        Mailbox::with(None, unlimited.clone(), unlimited)
    }
}

#[derive(Default)]
struct Inner {
    frames: Vec<u8>,
    reserved: Vec<Reservation>,
    tokens: Vec<u64>,
}

impl fmt::Debug for Mailbox {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Mailbox").field("closing", &self.closing).finish_non_exhaustive()
    }
}

impl Mailbox {
    pub(crate) fn new(stats: Arc<Stats>, limits: &Limits, caller: Caller) -> Arc<Mailbox> {
        let Limits { max_buffered_bytes, max_split_bytes, .. } = *limits;
        let claimant = stats.transfers(limits).claimant(caller.clone());
        let upstream_claimant = stats.upstream_transfers(limits).claimant(caller.clone());

        Arc::new_cyclic(|mailbox| {
            let caller = Mutex::new(caller);
            let account =
                Account { stats, max_buffered_bytes, max_split_bytes, caller, mailbox: mailbox.clone() };
            Mailbox::with(Some(account), claimant, upstream_claimant)
        })
    }

    fn with(account: Option<Account>, claimant: Arc<Claimant>, upstream_claimant: Arc<Claimant>) -> Mailbox {
        Mailbox {
            inner: Mutex::default(),
            notify: Notify::new(),
            has_items: AtomicBool::new(false),
            closing: AtomicBool::new(false),
            draining: AtomicBool::new(false),
            evicted: AtomicBool::new(false),
            account,
            claimant,
            upstream_claimant,
            links: Mutex::default(),
            covers: Mutex::default(),
            has_covers: AtomicBool::new(false),
        }
    }

    /// Lets `encode` append frames to the send queue. Returns false without sending if the connection is closing, if
    /// the peer is so slow that 256 KiB are already queued, or if `maxBufferedBytes` has no room for its caller.
    pub fn send(&self, encode: impl FnOnce(&mut Vec<u8>)) -> bool {
        self.send_within(MAX_FRAME_BYTES, encode)
    }

    /// Queues frames like [`Mailbox::send`], unless more than `limit` bytes are already queued.
    pub fn send_within(&self, limit: usize, encode: impl FnOnce(&mut Vec<u8>)) -> bool {
        let mut inner = self.inner.lock();
        if inner.frames.len() > limit || self.closing.load(Ordering::Relaxed) {
            return false;
        }
        let before = inner.frames.len();
        encode(&mut inner.frames);
        if inner.frames.len() > FREE_FRAME_BYTES && self.account.is_some() {
            let Some(reserved) = self.reserve(Pool::Buffers, inner.frames.len() - before, 0) else {
                inner.frames.truncate(before);
                inner.frames.shrink_to_fit();
                return false;
            };
            inner.reserved.push(reserved);
        }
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

    /// Ends the connection as a shutdown does: pending responses are sent first, and a peer that follows `GO_AWAY`
    /// repeats its later requests on a new connection.
    pub fn drain(&self) {
        self.draining.store(true, Ordering::Relaxed);
        self.wake();
    }

    /// Returns whether [`Mailbox::drain`] was called.
    pub fn is_draining(&self) -> bool {
        self.draining.load(Ordering::Relaxed)
    }

    /// Counts memory that the connection's session keeps against `maxBufferedBytes`. Returns `None` if there is no room
    /// for its caller.
    pub fn reserve_buffer(&self, bytes: usize) -> Option<Reservation> {
        self.reserve(Pool::Buffers, bytes, 0)
    }

    /// Returns the connection's access to the memory for large frames and responses.
    #[inline]
    pub fn claimant(&self) -> &Arc<Claimant> {
        &self.claimant
    }

    /// Returns the connection's access to the memory for large responses that it passes on from another server. That
    /// memory is separate, because a request may hold its claim until such a response has been read.
    pub fn upstream_claimant(&self) -> &Arc<Claimant> {
        &self.upstream_claimant
    }

    /// Returns whether the connection holds memory of either kind while others wait for it, or may do so at another server.
    pub(crate) fn blocks_others(&self) -> bool {
        // The server at the other end of a link keeps its memory until the link is read, and cannot tell why it is not.
        let is_backed_up = |unread: &UnreadCheck| unread() >= Some(MIN_PROGRESS_BYTES as u64);
        self.claimant.blocks_others()
            || self.upstream_claimant.blocks_others()
            || self.links.lock().iter().any(is_backed_up)
    }

    pub(crate) fn add_link(&self, socket: &Socket) {
        let mut links = self.links.lock();
        links.retain(|unread| unread().is_some());
        links.push(Box::new(socket.unread_check()));
    }

    /// Keeps a granted claim until the connection has handled the current event and written its output. Called by the
    /// task that runs the connection.
    pub fn cover(&self, claim: Claim) {
        self.covers.lock().push(claim);
        self.has_covers.store(true, Ordering::Relaxed);
    }

    /// Takes the claim of the large frame that is being handled, for a session that keeps a copy of it for another server.
    pub fn take_frame_claim(&self) -> Option<Claim> {
        let claim = self.covers.lock().pop();
        claim.map(Claim::detach)
    }

    pub(crate) fn covered_bytes(&self) -> usize {
        self.covers.lock().iter().map(Claim::bytes).sum()
    }

    #[inline]
    pub(crate) fn release_covers(&self) {
        if self.has_covers.load(Ordering::Relaxed) {
            self.drop_covers();
        }
    }

    #[cold]
    fn drop_covers(&self) {
        self.has_covers.store(false, Ordering::Relaxed);
        let covers = std::mem::take(&mut *self.covers.lock());
        drop(covers);
    }

    /// Closes the connection without waiting for the peer to read. Returns false if it was already evicted.
    pub(crate) fn evict(&self) -> bool {
        let is_first = !self.evicted.swap(true, Ordering::Relaxed);
        self.close();
        is_first
    }

    pub(crate) fn is_evicted(&self) -> bool {
        self.evicted.load(Ordering::Relaxed)
    }

    /// Waits for an eviction. Called by the task that runs the connection.
    pub(crate) async fn evicted(&self) {
        while !self.is_evicted() {
            self.notify.notified().await;
        }
    }

    /// Reserves memory for the connection; see [`Account::reserve`]. `growth` is how much more the buffer will need.
    pub(crate) fn reserve(&self, pool: Pool, bytes: usize, growth: usize) -> Option<Reservation> {
        self.account.as_ref().filter(|_| !self.is_evicted())?.reserve(pool, bytes, bytes + growth)
    }

    /// Sets the caller that further reservations belong to.
    pub(crate) fn set_caller(&self, caller: &Caller) {
        self.claimant.set_caller(caller);
        self.upstream_claimant.set_caller(caller);
        if let Some(account) = &self.account {
            account.caller.lock().clone_from(caller);
        }
    }

    /// Releases the queued frames of a connection that has ended. Tables may refer to its mailbox for longer.
    pub(crate) fn discard(&self) {
        self.close();
        self.drop_covers();
        *self.inner.lock() = Inner::default();
    }

    pub(crate) fn wake(&self) {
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
        // A swap, so that the flags that were set before a wake-up are visible afterwards.
        self.has_items.swap(false, Ordering::AcqRel);
        let mut inner = self.inner.lock();
        if !inner.frames.is_empty() {
            // The mailbox keeps no capacity, because no budget would cover it.
            out.append(&mut std::mem::take(&mut inner.frames));
            inner.reserved = Vec::new();
        }
        tokens.append(&mut inner.tokens);
    }
}
