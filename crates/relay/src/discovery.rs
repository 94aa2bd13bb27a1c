//! Finds the broker groups that exist, so that their addresses are known before a client needs them. A lost node may
//! take DNS with it, just when a client turns to a broker group that it has not used yet.
//!
//! It asks for the names of Services. DNS servers also cache that a name does not exist, so asking for the brokers' own
//! names would delay the first connections to a new broker group.

use std::sync::Arc;
use std::time::Duration;

use tokio::net::lookup_host;
use tokio::time::sleep;

use crate::shared::Relay;

/// The time between two rounds. Most broker groups do not exist, and every node asks for them.
const INTERVAL: Duration = Duration::from_secs(30);

/// Has every broker group checked whose Service exists. Never returns.
pub(crate) async fn run(relay: Arc<Relay>) {
    loop {
        for index in 0..relay.config.groups {
            let Some(service) = (relay.config.locate)(index, 0).service else { continue };
            if lookup_host((service, 0)).await.is_ok() {
                relay.group(index).keep_checking();
            }
        }
        sleep(INTERVAL).await;
    }
}
