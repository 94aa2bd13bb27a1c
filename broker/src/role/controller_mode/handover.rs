//! A master's part in a switchover: it takes nothing more, and answers what it has taken before another is elected.
//! Requests wait meanwhile and are forwarded afterwards, so no send fails. Safety does not rest on any of this.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::Failover;
use crate::broker::Broker;
use crate::clock::blocking;

/// How often it is looked whether connections are through with what they have read.
const LOOK: Duration = Duration::from_millis(1);

/// While it lasts, requests for the master wait.
pub(super) struct Pause {
    broker: Arc<Broker>,
    failover: Arc<Failover>,
}

impl Pause {
    pub fn begin(broker: Arc<Broker>, failover: Arc<Failover>) -> Pause {
        failover.paused.send_replace(true);
        Pause { broker, failover }
    }

    /// Waits until the set has all that clients have sent; says whether that came in time for those who wait.
    pub async fn drained(&self) -> bool {
        let Pause { broker, failover } = self;
        let drained = async {
            while failover.is_open() || failover.entered.load(Ordering::SeqCst) > 0 {
                sleep(LOOK).await;
            }
            blocking(|| broker.pop.save(broker));
            broker.tell_offsets();
            let written = broker.store.written();
            broker.terms.leader().replicated().wait_for(|confirmed| *confirmed >= written).await.is_ok()
        };
        let patience = broker.live.load().slave_timeout / 2;
        timeout(patience, drained).await.unwrap_or(false)
    }
}

impl Drop for Pause {
    fn drop(&mut self) {
        self.failover.paused.send_replace(false);
    }
}
