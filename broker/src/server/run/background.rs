//! The background tasks that a broker runs in every role.

use std::sync::Arc;
use std::time::{Duration, Instant};

use daemon::health::Health;
use daemon::tasks::{Tasks, injection_point};
use remoting::ticks;
use store::retention::Timing;
use tokio::sync::watch;
use tracing::{info, warn};

use crate::base::clock;
use crate::cluster::{disk_health, repair};
use crate::log::peers::Peers;
use crate::log::role::Role;
use crate::messaging::consumption::backlog;
use crate::messaging::reads::moved_keys;
use crate::messaging::{lite, mqtt, release, retention, timer};
use crate::server::broker::Broker;
use crate::server::connection::{moves, revocation};
use crate::server::handlers::admin::cleaning;
use crate::server::metrics;
use crate::server::request::auth;

/// Interval for expiring inactive clients and sampling rates.
const CLIENT_SCAN_INTERVAL: Duration = Duration::from_secs(10);
/// Interval for finding the segments that are no longer needed. Matches the store's retention interval.
const RETENTION_INTERVAL: Duration = Duration::from_secs(10);
/// That looks at every subscription, so each pass is followed by a pause of this multiple of its duration, up to a limit.
const RETENTION_PAUSE_FACTOR: u32 = 100;
const MAX_RETENTION_PAUSE: Duration = Duration::from_secs(300);
/// The same while a disk needs space.
const FULL_DISK_INTERVAL: Duration = Duration::from_secs(1);
const FULL_DISK_PAUSE_FACTOR: u32 = 4;

/// Interval for comparing the features in use with those that the store lists.
const FEATURE_INTERVAL: Duration = Duration::from_secs(5);

/// Starts the tasks of a broker that serves clients.
pub(super) fn start(broker: &Arc<Broker>, health: &Health, is_registered: watch::Receiver<bool>) -> Tasks {
    let mut background = Tasks::default();
    maintain_store(broker, health, &mut background);
    background.spawn("repair", repair::run(broker.repair_context.clone()));
    background.spawn("topic-restores", crate::cluster::archive::topic::run(broker.archive_context.clone()));
    background.spawn("password-resealing", auth::reseal_on_key_change(broker.clone()));
    background.spawn("revocation", revocation::run(broker.clone()));
    background.spawn("redirected-connections", moves::run(broker.clone()));
    background.spawn("client-scan", watch_clients(broker.clone()));
    let b = broker.clone();
    background.spawn("consumer-notifications", async move { b.clients.send_postponed().await });
    let b = broker.clone();
    background.spawn("lite-expiry", async move { lite::expiry::run(&b.lite_context).await });
    let b = broker.clone();
    background.spawn("moved-keys", async move { moved_keys::run(&b, &Peers::new(b.client_options())).await });
    background.spawn("mqtt-maintenance", mqtt::maintenance::run(broker.mqtt_context.clone()));
    background.spawn("offset-replication", replicate_offsets(broker.clone()));
    background.spawn("flush-gate", drive_flush_gate(broker.clone()));
    background.spawn("readiness", watch_readiness(broker.clone(), health.clone(), is_registered));
    background
}

/// Starts the tasks that a store needs whether or not the broker serves clients.
pub(super) fn maintain_store(broker: &Arc<Broker>, health: &Health, tasks: &mut Tasks) {
    tasks.spawn("offset-persistence", persist_offsets(broker.clone()));
    tasks.spawn("features", record_features(broker.clone()));
    tasks.spawn("disk-health", disk_health::watch(broker.catalog.clone(), health.clone()));
    tasks.spawn("retention-hold", release_segments(broker.clone()));
    let broker = broker.clone();
    tasks.spawn("timer-index", async move { timer::maintain_runs(&broker, &broker.timers).await });
}

/// Makes flushed records readable, also those for which no response waits.
async fn drive_flush_gate(broker: Arc<Broker>) {
    let mut settings = broker.live.changes();
    let mut flushed = broker.store.flushed();
    loop {
        broker.update_flush_gate();
        // The broker owns both senders.
        tokio::select! {
            _ = settings.changed() => {}
            _ = flushed.changed(), if broker.flush_gate.is_on() => {}
        }
    }
}

/// Keeps the readiness probe up to date. A broker is ready once it is registered at a name server and, as a slave, has
/// caught up.
async fn watch_readiness(broker: Arc<Broker>, health: Health, mut registered: watch::Receiver<bool>) {
    let mut role = broker.role.changes();
    let mut link = broker.role.link().changes();
    let mut replica_state = broker.failover.as_ref().map(|failover| failover.replica_state());
    let mut previous = None;
    let mut settings = broker.live.changes();

    loop {
        settings.mark_unchanged();
        role.mark_unchanged();
        link.mark_unchanged();

        let registered_once = *registered.borrow_and_update() || broker.live.load().name_servers.is_empty();
        let current = match &mut replica_state {
            _ if !registered_once => Err("not registered at any name server".to_owned()),
            Some(replica_state) => replica_state.borrow_and_update().ready.clone(),
            None => readiness(broker.role.current()),
        };

        if previous.as_ref() != Some(&current) {
            match &current {
                Ok(()) => {
                    health.set_ready();
                    info!(address = %broker.advertised_address(), name = broker.config.name, "broker ready");
                }
                Err(reason) => {
                    health.set_not_ready(reason);
                    if previous == Some(Ok(())) {
                        info!("broker no longer ready: {reason}");
                    }
                }
            }
            previous = Some(current);
        }

        tokio::select! {
            Ok(()) = registered.changed() => {}
            Ok(()) = settings.changed() => {}
            Ok(()) = role.changed() => {}
            Ok(()) = link.changed() => {}
            Some(()) = async { replica_state.as_mut()?.changed().await.ok() } => {}
        }
    }
}

fn readiness(role: Role<'_>) -> Result<(), String> {
    match role {
        Role::Master(_) => Ok(()),
        Role::Slave(link) => link.readiness(),
        Role::Idle => Err("neither master nor slave yet".to_owned()),
    }
}

async fn persist_offsets(broker: Arc<Broker>) {
    loop {
        ticks::next(broker.config.offset_interval).await;
        let work = broker.clone();
        let persist = move || {
            injection_point("offset-write");
            work.persist_offsets()
        };
        if let Ok(Err(e)) = tokio::task::spawn_blocking(persist).await {
            warn!("consumer offsets not written, retrying: {e}");
        }
    }
}

/// Records the features that come into use without a change of settings, such as by replication.
async fn record_features(broker: Arc<Broker>) {
    loop {
        clock::blocking(|| broker.record_features());
        ticks::next(FEATURE_INTERVAL).await;
    }
}

/// Periodically logs consumer offsets for slaves.
async fn replicate_offsets(broker: Arc<Broker>) {
    loop {
        ticks::next(broker.config.ha.offset_interval).await;
        broker.replicate_offsets();
    }
}

/// Periodically deletes the segments that are no longer needed, and more often while a disk needs space.
async fn release_segments(broker: Arc<Broker>) {
    let mut last_pass: Option<(Instant, Duration)> = None;
    loop {
        ticks::next(FULL_DISK_INTERVAL).await;
        let pause = |took: Duration| {
            if release::is_urgent(&broker) {
                (took * FULL_DISK_PAUSE_FACTOR).min(MAX_RETENTION_PAUSE)
            } else {
                (took * RETENTION_PAUSE_FACTOR).clamp(RETENTION_INTERVAL, MAX_RETENTION_PAUSE)
            }
        };
        if last_pass.is_some_and(|(ended, took)| ended.elapsed() < pause(took)) {
            continue;
        }

        let began = Instant::now();
        let released = clock::blocking(|| {
            retention::update_hold(&broker);
            cleaning::release_segments(&broker, Timing::WhenDue)
        });
        if let Err(e) = released {
            warn!("cannot find the unread messages, so no segment is deleted: {e}");
        }
        last_pass = Some((Instant::now(), began.elapsed()));
    }
}

async fn watch_clients(broker: Arc<Broker>) {
    let mut next_group = String::new();
    loop {
        broker.rates.sample(Instant::now(), clock::now_ms());
        clock::blocking(|| {
            broker.stats.sample(&broker, Instant::now());
            next_group = backlog::scan(&broker.consumption_context, &next_group, Instant::now());
            metrics::warnings::refresh(&broker, clock::now_ms());
        });

        tokio::time::sleep(CLIENT_SCAN_INTERVAL).await;
        broker
            .clients
            .expire(Instant::now(), broker.config.client_expiry, |group| broker.notifies_consumers(group));
        if broker.role.is_master() {
            broker
                .offsets
                .expire_resets(Instant::now(), |group| broker.clients.message_model(group).is_some());
        }
        broker.locks.expire(Instant::now());
        broker.subscribers.expire(Instant::now());
        broker.open_starts.expire(Instant::now());
        broker.expressions.remove_unused();
    }
}
