//! Publishes the masters and their health to all sessions, so that a request needs no lookup in a shared table.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;

use crate::cluster::{Cluster, Health};

/// A new master is published at once, and a change of health within this time.
const HEALTH_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Master {
    pub group: Arc<str>,
    pub addr: Arc<str>,
    pub health: Health,
}

/// Keeps `published` up to date until cancelled.
pub async fn publish(cluster: &Cluster, published: &watch::Sender<Arc<[Master]>>) {
    let mut changes = cluster.changes.subscribe();
    loop {
        let masters = cluster.masters().into_iter().map(|(group, server)| Master {
            group: group.into(),
            addr: server.addr.as_str().into(),
            health: server.health(),
        });
        let masters = Arc::from_iter(masters);
        if *published.borrow() != masters {
            published.send_replace(masters);
        }

        let _ = timeout(HEALTH_INTERVAL, changes.changed()).await;
    }
}
