//! The master's part of a switchover: it stops accepting requests and acknowledges those it has accepted before a
//! successor is elected. New requests are queued and forwarded afterwards, so no send fails. Safety does not depend on
//! this.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use crate::base::clock::blocking;
use crate::cluster::role::RoleContext;
use crate::log::role::failover::Failover;

/// Interval for polling whether connections have appended what they have read.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Guard that keeps requests for the master queued until it is dropped.
pub(super) struct Pause {
    context: Arc<RoleContext>,
    failover: Arc<Failover>,
}

impl Pause {
    pub fn begin(context: Arc<RoleContext>, failover: Arc<Failover>) -> Pause {
        failover.paused.send_replace(true);
        Pause { context, failover }
    }

    /// Waits until the sync state set has everything that clients have sent. Returns false after half of
    /// `slaveTimeout`, so that queued requests do not time out.
    pub async fn drained(&self) -> bool {
        let Pause { context, failover } = self;
        let drained = async {
            while failover.is_open() || failover.entered.load(Ordering::SeqCst) > 0 {
                sleep(POLL_INTERVAL).await;
            }
            blocking(|| context.pop.save(context));
            context.replicate_offsets();
            let written = context.store.written();
            context.role.master().replicated().wait_for(|confirmed| *confirmed >= written).await.is_ok()
        };

        let limit = context.live.load().slave_timeout / 2;
        timeout(limit, drained).await.unwrap_or(false)
    }
}

impl Drop for Pause {
    fn drop(&mut self) {
        self.failover.paused.send_replace(false);
    }
}
