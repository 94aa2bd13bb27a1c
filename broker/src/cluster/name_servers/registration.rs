//! Builds REGISTER_BROKER (103) requests: the broker's address on each listener, and its topics.

use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use protocol::bodies::data_version::DataVersion;
use protocol::bodies::topic_config::perm;
use protocol::listeners::{INTERNAL, ListenerAddresses};
use protocol::names::AUTO_CREATE_TOPIC;
use protocol::requests::{BrokerIdentity, RegisterBroker};

use super::NameServerContext;
use crate::base::settings::config::Config;
use crate::catalog::tables::topics::Snapshot;

const READ_WRITE: i32 = perm::READ | perm::WRITE;

/// A registration without its topics.
pub(super) struct Registration {
    pub(super) scope: Scope,
    ha_address: String,
    /// Addresses of the listeners other than the internal one.
    listeners: Option<String>,
    /// Users who may administer name servers. Sent only by a master.
    administrators: Option<access::Sealed>,
    /// Whether routes may list this broker as the master during an election.
    forwards: bool,
}

/// The fields of a registration that affect every topic. When they change, all topics are registered again.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Scope {
    /// Broker id in the group, 0 for the master.
    id: i64,
    /// Address for clients inside the cluster. Together with the cluster name, it identifies the broker.
    pub(super) address: String,
    permission: i32,
    /// Whether the broker has ever registered with a non-zero permission.
    opened: bool,
    /// Whether producers must not take the route of the template for that of a missing topic.
    closes_template: bool,
    /// Set only in controller mode.
    epoch: Option<i64>,
}

impl Registration {
    pub(super) fn header<'a>(&'a self, config: &'a Config) -> RegisterBroker<'a> {
        RegisterBroker {
            broker_name: Cow::Borrowed(&config.name),
            broker_addr: Cow::Borrowed(&self.scope.address),
            cluster_name: Cow::Borrowed(&config.cluster),
            ha_server_addr: Cow::Borrowed(&self.ha_address),
            broker_id: self.scope.id,
            heartbeat_timeout_millis: None,
            // Without this field, name servers treat a slave as RocketMQ 4 and ignore its topics. A name server that
            // starts while the master is down would then know none of them.
            enable_acting_master: Some(false),
            compressed: false,
            body_crc32: 0,
            zone_name: None,
            administrators: self.administrators.as_ref().map(|sealed| Cow::Borrowed(&*sealed.0)),
            listeners: self.listeners.as_deref().map(Cow::Borrowed),
            forwards: self.forwards.then_some(true),
        }
    }
}

/// Returns the broker's identity at a name server where it registered `address`.
pub(super) fn identity<'a>(context: &'a NameServerContext, address: &'a str) -> BrokerIdentity<'a> {
    let config = &context.config;
    BrokerIdentity {
        broker_name: Cow::Borrowed(&config.name),
        broker_addr: Cow::Borrowed(address),
        cluster_name: Cow::Borrowed(&config.cluster),
        broker_id: context.role.id(),
    }
}

/// Builds registrations from the broker's current state.
pub(super) struct Registrations {
    pub(super) context: Arc<NameServerContext>,
    /// Whether the broker has ever registered with a non-zero permission.
    opened: AtomicBool,
}

impl Registrations {
    pub(super) fn new(context: Arc<NameServerContext>) -> Self {
        Self { context, opened: AtomicBool::new(false) }
    }

    /// Returns the registration for a name server of the cluster.
    pub(super) fn internal(&self) -> Registration {
        let live = self.context.live.load();
        let (address, listeners) = addresses(&live.listeners, &self.context.advertised_address());
        let plain = self.plain(address, live.permission, !0);
        let administrators = self.context.users.administrators().filter(|_| plain.scope.id == 0);
        Registration { listeners, administrators, forwards: self.context.failover.is_some(), ..plain }
    }

    /// Returns the registration for an external name server, which knows one address per broker; `None` if the broker
    /// is about to leave it.
    pub(super) fn external(&self, name_server: &str) -> Option<Registration> {
        let live = self.context.live.load();
        live.external_in_effect().find(|name| *name == name_server)?;
        let address = live.listeners.get(&live.external_listener);
        let address = address.map_or_else(|| self.context.advertised_address(), str::to_owned);
        Some(self.plain(address, live.permission, live.external_permission))
    }

    /// Returns a registration without Gantry's extensions. The broker's permission is restricted to `mask`.
    fn plain(&self, address: String, permission: i32, mask: i32) -> Registration {
        let opened = self.opened.fetch_or(permission != 0, Relaxed) || permission != 0;
        // Name servers give id 0 to the later epoch. Read the epoch before the id, so that a demoted master never
        // claims id 0 with the new epoch.
        let epoch = self.context.failover.is_some().then(|| self.context.store.epochs().promised as i64);
        Registration {
            scope: Scope {
                id: self.context.role.id(),
                address,
                permission: permission & mask,
                opened,
                closes_template: !self.context.live.load().auto_create_topics,
                epoch,
            },
            ha_address: self.context.ha_address(),
            listeners: None,
            administrators: None,
            forwards: false,
        }
    }
}

/// Returns the address to register, and the addresses of any other listeners.
fn addresses(listeners: &ListenerAddresses, own: &str) -> (String, Option<String>) {
    let address = listeners.get(INTERNAL).unwrap_or(own).to_owned();
    let further = listeners.clone().without(INTERNAL);
    (address, (!further.is_empty()).then(|| further.to_string()))
}

/// Applies the broker's permission to the topics of a registration. A restricted permission also changes the data
/// version, because name servers ignore topics with an unchanged one. A broker that has never been readable or writable
/// registers no topics.
pub(super) fn decide_topics(mut snapshot: Snapshot, scope: &Scope) -> Snapshot {
    let version = snapshot.version;
    let permission = scope.permission;
    snapshot.version.state_version = scope.epoch.unwrap_or(version.state_version);
    if scope.closes_template {
        // It stays in the routes, because a producer that has sent nothing yet finds the brokers through it, and
        // thus gets transaction checks.
        let template = snapshot.topics.iter_mut().find(|topic| topic.topic_name == AUTO_CREATE_TOPIC);
        template.into_iter().for_each(|topic| Arc::make_mut(topic).perm = perm::READ);
        snapshot.version.timestamp -= i64::from(READ_WRITE) + 1;
    }
    if permission & READ_WRITE == READ_WRITE {
        return snapshot;
    }

    if scope.opened {
        snapshot.topics.iter_mut().for_each(|topic| Arc::make_mut(topic).perm &= permission);
    } else {
        snapshot.topics.clear();
    }

    // Only the timestamp is free to change: the counter tracks topic changes and the state version tracks elections.
    let timestamp = snapshot.version.timestamp - i64::from(READ_WRITE - permission);
    Snapshot { version: DataVersion { timestamp, ..snapshot.version }, ..snapshot }
}

#[cfg(test)]
mod tests {
    use protocol::bodies::topic_config::TopicConfig;

    use super::*;

    fn registered_topics(permission: i32, opened: bool) -> (Vec<(String, i32)>, DataVersion) {
        let topic = |name: &str, perm| {
            Arc::new(TopicConfig { topic_name: name.to_owned(), perm, ..TopicConfig::default() })
        };
        let version = DataVersion { counter: 3, state_version: 2, timestamp: 1_000 };
        let topics = vec![topic("inherited", 7), topic("read", 4), topic("write", 2)];
        let all = Snapshot { generation: 1, version, topics, deleted: None };
        let registered = decide_topics(all, &Scope { permission, opened, ..Scope::default() });
        (
            registered.topics.iter().map(|topic| (topic.topic_name.clone(), topic.perm)).collect(),
            registered.version,
        )
    }

    #[test]
    fn broker_permission_restricts_topics_and_changes_their_version() {
        let perms =
            |a, b, c| vec![("inherited".to_owned(), a), ("read".to_owned(), b), ("write".to_owned(), c)];
        for (permission, opened, wanted, timestamp) in [
            (6, true, perms(7, 4, 2), 1_000),
            (4, true, perms(4, 4, 0), 998),
            (0, true, perms(0, 0, 0), 994),
            (0, false, vec![], 994),
        ] {
            let version = DataVersion { counter: 3, state_version: 2, timestamp };
            assert_eq!(registered_topics(permission, opened), (wanted, version), "{permission}, {opened}");
        }
    }

    #[test]
    fn internal_listener_is_the_registered_address_and_others_are_listed() {
        let read = |text: &str| addresses(&ListenerAddresses::parse(text).unwrap(), "10.0.0.1:10911");
        assert_eq!(read(""), ("10.0.0.1:10911".to_owned(), None));
        assert_eq!(read("internal=10.9.9.9:10911"), ("10.9.9.9:10911".to_owned(), None));
        let (internal, external) = ("10.9.9.9:10911".to_owned(), "mq.example.com:20911".to_owned());
        let both = read("internal=10.9.9.9:10911,external=mq.example.com:20911");
        assert_eq!(both, (internal, Some(format!("external={external}"))));
    }
}
