//! Renews the gateway's lease at the home group, and acts on what the master responds. While there is no master,
//! connections stay open, because a new master grants every gateway a full lease.

use std::sync::Arc;
use std::time::Duration;

use frontend::cluster::CALL_TIMEOUT;
use protocol::binary::Binary;
use protocol::codes::RequestCode;
use protocol::mqtt::{Lease, LeaseResult};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::{Mqtt, home, shared};

/// How many times the lease is renewed within its duration.
const RENEWALS: u32 = 5;
const MAX_WAIT: Duration = Duration::from_secs(2);
const ERROR_PAUSE: Duration = Duration::from_millis(50);

/// Runs until the gateway has stopped.
pub async fn run(mqtt: Arc<Mqtt>) {
    let (home, mut deletions) = (&mqtt.home, JoinSet::new());
    let wait = (mqtt.gateway.config.mqtt_lease / RENEWALS).min(MAX_WAIT);
    // A request that is lost must not use up the lease.
    let timeout = wait + (2 * wait).min(CALL_TIMEOUT);
    let mut registration = home.registration.subscribe();
    while let Some(id) = registration.wait_for(Option::is_some).await.ok().and_then(|id| *id) {
        let request = Lease { gateway: id, wait_ms: wait.as_millis() as u32 }.to_bytes();
        match home::call_for::<LeaseResult>(
            &mqtt.gateway.cluster,
            home.name(),
            RequestCode::MQTT_LEASE,
            &request,
            timeout,
        )
        .await
        {
            Ok(result) if result.is_expired => home.on_lease_expired(id),
            Ok(result) => {
                home.evict(&result.evicted);
                deletions.try_join_next();
                if deletions.is_empty() && !result.unused_shares.is_empty() {
                    deletions.spawn(shared::delete_groups(mqtt.clone(), result.unused_shares));
                }
            }
            Err(_) => sleep(ERROR_PAUSE).await,
        }
    }
}
