//! The memory for one large message while a publisher sends it. The connection reads on only once it is granted, so
//! publishers wait for each other in their own buffers.

use std::sync::Arc;
use std::time::Duration;

use frontend::error::{Code, ResponseError, Result};
use remoting::transfers::{Claim, Claimant, MIN_PROGRESS_BYTES, STALL_TIMEOUT};
use tokio::time::{Instant, sleep_until};

use crate::peer::Peer;

/// The time between two checks of a stalled publisher. The first alone could blame it for a pause of the gateway.
const RECHECK_DELAY: Duration = Duration::from_millis(250);

pub struct Upload {
    claimant: Arc<Claimant>,
    claim: Claim,
    is_granted: bool,
    received: usize,
    /// When the publisher counts as stalled, unless it sends more.
    stalls_at: Instant,
    is_suspected: bool,
}

impl Upload {
    /// Claims memory for a message of up to `bytes`.
    pub fn new(peer: &Peer, bytes: usize) -> Box<Upload> {
        let claimant = peer.claimant();
        let mut claim = claimant.claim(bytes);
        let is_granted = claim.is_granted();
        Box::new(Upload {
            claimant,
            claim,
            is_granted,
            received: 0,
            stalls_at: Instant::now() + STALL_TIMEOUT,
            is_suspected: false,
        })
    }

    pub fn is_granted(&self) -> bool {
        self.is_granted
    }

    /// Records how much of the message has arrived in all.
    pub fn on_received(&mut self, bytes: usize) {
        if bytes >= self.received + MIN_PROGRESS_BYTES {
            self.received = bytes;
            self.postpone();
        }
    }

    /// Resolves when the memory is granted. From then on, resolves when it is time for [`Upload::check`]. Cancel safe.
    pub async fn changed(&mut self) {
        if self.is_granted {
            return sleep_until(self.stalls_at).await;
        }
        self.claim.granted().await;
        self.is_granted = true;
        self.postpone();
    }

    /// Checks the publisher's progress. Only a connection that `is_reading` can blame it.
    ///
    /// # Errors
    /// The publisher has stalled while others wait. Its connection must end.
    pub fn check(&mut self, is_reading: bool) -> Result<()> {
        if !self.is_granted || Instant::now() < self.stalls_at {
            return Ok(());
        }
        if !is_reading || !self.claimant.blocks_others() {
            self.postpone();
            return Ok(());
        }
        if !std::mem::replace(&mut self.is_suspected, true) {
            self.stalls_at = Instant::now() + RECHECK_DELAY;
            return Ok(());
        }

        let message = format_args!(
            "a large message made no progress for {STALL_TIMEOUT:?} while others wait for maxBufferedBytes"
        );
        Err(ResponseError::new(Code::TooManyRequests, message))
    }

    /// Returns the claim for the complete message of `bytes`, for the time until it is stored.
    pub fn finish(mut self, bytes: usize) -> Claim {
        self.claim.shrink_to(bytes);
        self.claim
    }

    fn postpone(&mut self) {
        self.stalls_at = Instant::now() + STALL_TIMEOUT;
        self.is_suspected = false;
    }
}

/// Does what [`Upload::changed`] does, or never resolves without an upload.
pub async fn changed(upload: &mut Option<Box<Upload>>) {
    match upload {
        Some(upload) => Box::pin(upload.changed()).await,
        None => std::future::pending().await,
    }
}
