//! Watches the journal while a broker serves: learns what retention may delete, and whether another cluster has taken
//! over.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use archive::claim::{self, Identity, Serving};
use archive::{Error, Group, Journal, Result, State};
use daemon::tasks;
use protocol::bodies::archive::ArchiveRole;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::View;
use super::activity::Activity;
use crate::broker::Broker;

/// Maximum time between two reads of the journal by a slave.
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(10);

/// Returns the settings that determine the broker's relation to the archive.
pub(super) fn identity(broker: &Broker) -> Identity {
    let settings = &broker.live.load().archive;
    Identity {
        owner: broker.archive.record().owner.unwrap_or_else(|| settings.owner.clone()),
        cluster: broker.config.cluster.clone(),
        segment_bytes: broker.config.segment_bytes,
        site: settings.site.clone(),
        primary: settings.primary.clone(),
        displace: settings.displace.clone(),
        // With a source, the time applies to the source.
        restore_ms: settings.restore_ms.filter(|_| !settings.source.is_set()),
    }
}

/// Resolves when an archive is configured.
pub(super) async fn until_configured(broker: &Broker) {
    let mut settings = broker.live.changes();
    while !broker.live.load().archive.location.is_set() {
        *broker.archive_work.activity.lock() = Activity::default();
        // Cannot fail: the broker owns the sender.
        let _ = settings.changed().await;
    }
}

/// Reads the journal, and decides what a serving broker does next.
pub(super) async fn observe(broker: &Broker) -> Result<(Journal, Serving)> {
    let archive = &broker.archive;
    let location = broker.live.load().archive.location.clone();
    let journal = broker.archive_work.journal.read(broker, &location, &broker.config.name).await?;

    let decision = claim::decide_serving(journal.state(), &archive.record(), &identity(broker));
    let decision = decision.inspect_err(|_| archive.publish(View::Unknown))?;
    match &decision {
        Serving::Owner(record) => {
            archive.record.update(|saved| saved.record = record.clone())?;
            on_state(broker, journal.group(), journal.state());
        }
        Serving::Begin => on_state(broker, journal.group(), journal.state()),
        Serving::Demoted => {}
    }
    Ok((journal, decision))
}

/// Publishes a state of the broker's own archive, and releases to retention what its packs hold.
pub(super) fn on_state(broker: &Broker, group: &Group, state: &Arc<State>) {
    let archive = &broker.archive;
    // The packs may hold another history until a new master has compared its log with the archive, and until this broker
    // has joined that master.
    let is_compared = broker.failover.is_none()
        || broker.archive_work.activity.lock().role != ArchiveRole::Primary
        || state.term().is_some_and(|term| term.epoch == broker.store.epochs().promised);
    let limit = if is_compared { u64::MAX } else { archive.record().packed_end };

    archive.has_lite_topics.store(broker.topics.has_lite(), Relaxed);
    // Readers must know a pack before its segment is deleted.
    archive.publish(View::Known { group: group.clone(), state: state.clone() });
    archive.record.set_packed_end(state.timeline.packed_end().min(limit));
    archive.apply(&broker.live.load().archive, &broker.store);
}

/// Rejects sends at once, and makes the broker restart as a standby.
pub(super) fn demote(broker: &Broker, state: &State) {
    broker.stop();

    let current = state.ownership();
    let reason = match current.map(|current| (&current.handed_over_to, current.claim.site.as_str())) {
        Some((Some(to), _)) => format!("the archive was handed over to the site {to}"),
        Some((None, "")) | None => "another cluster was promoted".to_owned(),
        Some((None, site)) => format!("the site {site} was promoted"),
    };
    broker.archive.demoted.send_replace(Some(reason));
}

/// Runs on a broker that is not the master, until its role generation ends.
pub async fn watch(broker: &Arc<Broker>, mut ended: watch::Receiver<bool>) {
    let mut task = JoinSet::new();
    let start = async {
        until_configured(broker).await;
        let owner = broker.clone();
        let polling = tasks::until("archive-poll", move || owner.is_stopping(), poll(broker.clone()));
        task.spawn_on(polling, broker.archive.runtime());
        std::future::pending().await
    };

    tokio::select! {
        _ = ended.wait_for(|ended| *ended) => {}
        () = start => {}
    }
    task.shutdown().await;
}

async fn poll(broker: Arc<Broker>) {
    loop {
        until_configured(&broker).await;
        match observe(&broker).await {
            Ok((journal, Serving::Demoted)) => return demote(&broker, journal.state()),
            Ok(_) | Err(Error::Superseded) => broker.archive_work.activity.lock().on_success(),
            Err(e) => broker.archive_work.activity.lock().on_failure(e),
        }

        let interval = broker.live.load().archive.interval;
        sleep(interval.min(MAX_POLL_INTERVAL)).await;
    }
}
