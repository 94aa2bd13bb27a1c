//! Builds the status that a broker reports on its admin port. Never blocks on disk or network I/O.

use std::time::{Duration, Instant};

use client::admin_status::{AdminStatus, Role, SlaveStatus, StoreState};

use crate::base::settings::config::Config;
use crate::cluster::features;
use crate::log::role;
use crate::log::role::link::{SlaveLink, lag_time};
use crate::server::broker::Broker;
use crate::server::handlers::admin::queue_layouts;
use crate::server::lifecycle::Phase;
use crate::server::metrics;

/// Returns a member's status. The caller fills in readiness and the revision of the live settings.
pub fn build(phase: &Phase, config: &Config) -> AdminStatus {
    let (state, store_id) = match phase {
        Phase::Waiting => (StoreState::Recovering, None),
        Phase::Blocked { state, store_id } => (*state, store_id.clone()),
        Phase::Recovering { store_id } => (StoreState::Recovering, Some(store_id.clone())),
        Phase::Serving(broker) => (StoreState::Ok, Some(broker.identity.store_id.clone())),
    };

    let mut status = AdminStatus {
        version: daemon::build::VERSION.to_owned(),
        role: if config.live.is_slave() { Role::Slave } else { Role::Master },
        broker_name: config.name.clone(),
        broker_id: config.id,
        epoch: None,
        promised_epoch: None,
        store_id,
        state,
        ready: false,
        reason: String::new(),
        log_begin: None,
        log_end: None,
        master_end: None,
        lag_bytes: None,
        lag_millis: None,
        in_sync: false,
        followers: Vec::new(),
        registered_at: Vec::new(),
        config_revision: 0,
        config_hash: digest(config.to_properties()),
        permission: config.live.permission as u8,
        disk_used_percent: None,
        warnings: Vec::new(),
        archive: None,
        has_mqtt_journal: false,
        has_ordered_topics: None,
        features: Vec::new(),
    };

    if let Phase::Serving(broker) = phase {
        add_broker(&mut status, broker);
    }
    status
}

fn add_broker(status: &mut AdminStatus, broker: &Broker) {
    let live = broker.live.load();
    let settings = broker.config.to_properties().into_iter();
    status.config_hash =
        digest(settings.chain(live.to_properties().map(|(key, value)| (key.to_owned(), value))));
    status.permission = broker.permission() as u8;

    status.log_begin = Some(broker.store.begin());
    status.log_end = Some(broker.store.written());
    status.disk_used_percent = Some(broker.store.used_percent().into());
    status.warnings = metrics::warnings::all(broker);
    status.archive = crate::cluster::archive::status::build(&broker.archive_context);
    let journal = broker.store.queue(protocol::names::MQTT_JOURNAL_TOPIC, 0);
    status.has_mqtt_journal = journal.is_some_and(|queue| queue.bounds().1 > 0);
    status.has_ordered_topics = Some(queue_layouts::has_ordered_topics(broker));
    let used = features::used(broker, &live, &broker.users);
    status.features = used.iter().map(|feature| feature.name.to_owned()).collect();
    status.registered_at = broker.registrations.name_servers();

    status.broker_id = broker.role.id();
    status.role = Role::Slave;
    match broker.role.current() {
        role::Role::Slave(link) => add_link(status, broker, link),
        role::Role::Master(master) => {
            status.role = Role::Master;
            status.in_sync = true;
            status.followers = master.slaves().into_iter().map(slave_status).collect();
        }
        role::Role::Idle => {}
    }

    if let Some(failover) = &broker.failover {
        status.epoch = Some(broker.role.grant().epoch);
        status.promised_epoch = Some(broker.store.epochs().promised);
        status.in_sync = status.role == Role::Master || failover.replica_state().borrow().ready.is_ok();
    }
}

fn slave_status(slave: replication::SlaveStatus) -> SlaveStatus {
    SlaveStatus { address: slave.addr.to_string(), lag_bytes: slave.lag_bytes, in_sync: slave.in_sync }
}

fn add_link(status: &mut AdminStatus, broker: &Broker, link: &SlaveLink) {
    status.in_sync = link.readiness().is_ok();
    if link.joins() == 0 {
        return;
    }

    let replication = link.progress().state(Instant::now());
    let lag_bytes = replication.master_end.saturating_sub(broker.store.written());
    let lag = if lag_bytes == 0 { Duration::ZERO } else { lag_time(&replication, broker.boot_ms) };

    status.master_end = Some(replication.master_end);
    status.lag_bytes = Some(lag_bytes);
    status.lag_millis = Some(lag.as_millis() as u64);
}

/// Hashes settings independently of their order. For duplicate keys, the last value counts.
fn digest(settings: impl IntoIterator<Item = (String, String)>) -> String {
    let settings: std::collections::BTreeMap<_, _> = settings.into_iter().collect();
    let text: String = settings.iter().map(|(key, value)| format!("{key}={value}\n")).collect();
    format!("{:08x}", crc32fast::hash(text.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digest_covers_only_effective_settings() {
        let pairs = |text: &str| daemon::config::parse(text).unwrap();
        assert_eq!(digest(pairs("a=1\nb=2\na=3")), digest(pairs("b=2\na=3")));
        assert_ne!(digest(pairs("a=1")), digest(pairs("a=2")));
    }
}
