//! Looks for stranded objects while a broker is the master. A displaced site saves them outside the journal, so only a
//! listing shows them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use archive::{Group, stranded};
use daemon::tasks::named;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tracing::{debug, warn};

use super::ArchiveContext;
use crate::log::archive::View;
use crate::log::peers::Peers;

/// The time between two listings, in archive intervals and at most.
const INTERVALS: u32 = 9;
const MAX_PERIOD: Duration = Duration::from_secs(45);

/// What the last listing found.
#[derive(Default)]
pub(super) struct Unsent {
    /// By broker group. It keeps its value while the storage is unavailable.
    pub bytes: Mutex<Option<BTreeMap<String, u64>>>,
    /// Asks for a listing now.
    pub changed: Notify,
}

/// Runs until it is dropped.
pub async fn watch(context: Arc<ArchiveContext>) {
    let unsent = &context.archive_work.unsent;
    let peers = Peers::new(context.client_options());
    let mut views = context.archive.views();
    *unsent.bytes.lock() = None;

    loop {
        let view = views.borrow_and_update().clone();
        let View::Known { group, .. } = view else {
            // Cannot fail: the broker owns the sender.
            let _ = views.changed().await;
            continue;
        };

        let running = Vec::from_iter(peers.groups(&context).await.unwrap_or_default().into_keys());
        let mut task = JoinSet::new();
        task.spawn_on(
            named("archive-stranded", refresh(context.clone(), group, running)),
            context.archive.runtime(),
        );
        task.join_next().await;

        let period = MAX_PERIOD.min(context.live.load().archive.interval * INTERVALS);
        let _ = timeout(period, unsent.changed.notified()).await;
    }
}

async fn refresh(context: Arc<ArchiveContext>, own: Group, running: Vec<String>) {
    let found = match list(&own, &running).await {
        Ok(found) => found,
        // The writer reports the faults of the storage.
        Err(e) => return debug!("cannot look for stranded messages: {e}"),
    };

    let mut bytes = context.archive_work.unsent.bytes.lock();
    if !found.is_empty() && bytes.as_ref().is_none_or(BTreeMap::is_empty) {
        warn!(?found, "the archive has stranded messages; to send them, run: gantry restore --stranded");
    }
    *bytes = Some(found);
}

/// `running` are the other broker groups. The first of all also lists those that do not run.
async fn list(own: &Group, running: &[String]) -> archive::Result<BTreeMap<String, u64>> {
    let mut names = vec![own.name().to_owned()];
    if running.iter().all(|other| own.name() < other.as_str()) {
        let archived = own.archive().groups().await?;
        names.extend(archived.into_iter().filter(|name| name != own.name() && !running.contains(name)));
    }

    let mut found = BTreeMap::new();
    for name in names {
        let objects = stranded::list(&own.archive().group(&name)).await?;
        if !objects.is_empty() {
            // An object that has lost its content must raise the alert too.
            found.insert(name, objects.iter().map(|object| object.bytes.max(1)).sum());
        }
    }
    Ok(found)
}
