//! Polls both clusters for their state. A poll is complete or it fails, because a broker that does not respond may hold
//! unread messages.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use admin::topics::Admin;
use anyhow::Context;
use client::broker::TIMEOUT;
use client::routes::Routes;
use client::{Client, Connections, RequestError, namesrv, replica, survey, users};
use members::backlog::{Scope, backlog, is_for_consumers, topics_in_transactions};
use members::delayed::DelayedSearch;
use members::{is_mqtt_share, try_join_limited};
use protocol::bodies::route::{BrokerData, MASTER_ID};
use protocol::bodies::subscription_group::SubscriptionGroupWrapper;
use protocol::bodies::topic_config::{TopicConfigSerializeWrapper, perm};
use protocol::codes::ResponseCode;
use protocol::json::JsonBody;
use protocol::names::{HALF_TOPIC, RETRY_PREFIX, SCHEDULE_TOPIC, TRACE_TOPIC, is_system_group};

use super::consumers::Consumers;
use super::record::Record;
use super::snapshot::{EXTERNAL, Group, NameServer, ProxyClients, Side, Snapshot, StageOptions};
use super::step::abbreviate_list;
use super::{acl, proxies};

/// The least lag that a move tolerates before the pause. Pull consumers may commit only every 10 seconds.
const MIN_TOLERATED_LAG: Duration = Duration::from_secs(15);

/// Connection details of the old cluster.
pub struct OldCluster {
    pub connections: Connections,
    pub name_servers: Vec<String>,
    pub name: Option<String>,
}

/// Polls both clusters.
pub struct Observer {
    pub old: OldCluster,
    pub new: Routes,
    /// Exported metadata, used instead of querying the old cluster.
    pub exported: Option<Group>,
    /// Whether the next poll reads the heartbeats of Apache's proxies. There can be many, so they are read only once.
    pub inspects_proxies: bool,
    proxy_clients: ProxyClients,
    /// Broker groups seen in earlier polls. Name servers drop a group that dies, but its messages must still be
    /// accounted for.
    seen: BTreeSet<String>,
    consumers: Consumers,
    /// By old broker group.
    delayed: BTreeMap<String, DelayedSearch>,
}

impl OldCluster {
    /// Fetches the broker groups registered with a name server.
    pub async fn groups_at(&self, address: &str) -> anyhow::Result<BTreeMap<String, BrokerData>> {
        let request = async { namesrv::cluster_info(&self.connections.to(address).await?).await };
        Ok(request.await.with_context(|| format!("query old name server {address}"))?.broker_addr_table)
    }

    /// Selects the old cluster's name among the clusters that its name servers serve.
    pub fn choose(&self, clusters: BTreeSet<&str>) -> anyhow::Result<String> {
        let all = abbreviate_list(&clusters);
        match (&self.name, clusters.first()) {
            (_, None) => anyhow::bail!(
                "no old broker is registered with {}; check --from",
                self.name_servers.join(";")
            ),
            (Some(name), _) if clusters.contains(name.as_str()) => Ok(name.clone()),
            (None, Some(only)) if clusters.len() == 1 => Ok((*only).to_owned()),
            _ => anyhow::bail!("name one of the clusters at the old name servers with --from-cluster: {all}"),
        }
    }
}

impl Observer {
    pub fn new(old: OldCluster, new: Routes) -> Observer {
        Observer {
            old,
            new,
            exported: None,
            inspects_proxies: false,
            proxy_clients: ProxyClients::default(),
            seen: BTreeSet::new(),
            consumers: Consumers::default(),
            delayed: BTreeMap::new(),
        }
    }

    pub fn connections(&self, side: Side) -> &Connections {
        if side == Side::Old { &self.old.connections } else { self.new.connections() }
    }

    /// Polls both clusters once, and counts the backlog of the sides in `counted`.
    pub async fn poll(&mut self, counted: &[Side], options: &StageOptions) -> anyhow::Result<Snapshot> {
        let mut snapshot = Snapshot { new: self.new_groups().await?, ..Snapshot::default() };
        snapshot.record = Record::read(&self.new).await.context("read the record of earlier stages")?;
        if let Some(exported) = &self.exported {
            return Ok(Snapshot { old: vec![exported.clone()], ..snapshot });
        }
        for address in &self.old.name_servers {
            let groups = self.old.groups_at(address).await?;
            snapshot.name_servers.push(NameServer {
                address: address.clone(),
                groups,
                routes: BTreeMap::new(),
            });
        }
        snapshot.old = self.old_groups(&snapshot).await?;
        let names: BTreeSet<String> = snapshot.all().map(|group| group.name.clone()).collect();
        if let Some(missing) = self.seen.difference(&names).next() {
            anyhow::bail!(
                "{missing} is no longer registered; bring it back, or repeat the command with --abandon {missing}"
            );
        }
        self.seen = names;
        self.add_routes(&mut snapshot).await?;
        self.add_users(&mut snapshot).await.context("list users and ACLs, which requires a super user")?;
        if std::mem::take(&mut self.inspects_proxies) {
            self.proxy_clients = proxies::inspect(&self.old.connections, &snapshot.old).await;
        }
        snapshot.proxy_clients = self.proxy_clients.clone();
        let mut masters = Vec::new();
        for side in [Side::Old, Side::New] {
            for group in snapshot.side(side) {
                masters.push((side, self.connections(side).to(&group.master).await?));
            }
        }
        let at: Vec<_> = snapshot.all().zip(masters.iter().map(|(_, master)| master)).collect();
        // A move knows its topics, and a consumer that does not respond would prolong its pause.
        let needs_order = options.moves_from.is_none() || options.assumes_unordered;
        snapshot.consumers = self.consumers.poll(&at, needs_order).await?;
        snapshot.departed = self.consumers.departed(&snapshot.consumers);

        add_transactions(&mut snapshot, &masters, options).await?;
        // Before the backlog, so that a message that becomes due in between is counted there.
        self.add_delayed(&mut snapshot, &masters, options).await?;
        add_backlogs(&mut snapshot, &masters, counted, options).await?;
        Ok(snapshot)
    }

    /// Finds the delayed messages of the side that a move leaves. `masters` are in the order of [`Snapshot::all`].
    async fn add_delayed(
        &mut self,
        snapshot: &mut Snapshot,
        masters: &[(Side, Client)],
        options: &StageOptions,
    ) -> anyhow::Result<()> {
        if options.abandoned.contains(SCHEDULE_TOPIC) {
            return Ok(());
        }

        let groups = snapshot.old.iter_mut().chain(&mut snapshot.new).zip(masters);
        for (group, (side, master)) in groups.filter(|(_, (side, _))| options.moves_from == Some(*side)) {
            let found = match side {
                Side::Old => {
                    self.delayed
                        .entry(group.name.clone())
                        .or_default()
                        .pending(master, &options.ordered)
                        .await
                }
                Side::New => with_delayed_keys(master, group, &options.ordered).await,
            };
            group.topics_with_delays = found.with_context(|| {
                format!(
                    "find the delayed messages of {} (--abandon {SCHEDULE_TOPIC} continues without them)",
                    group.name
                )
            })?;
        }
        Ok(())
    }

    async fn new_groups(&self) -> anyhow::Result<Vec<Group>> {
        let known = Admin::new(self.new.clone()).cluster_info().await?.broker_addr_table;
        let groups = self.read_groups(Side::New, known.values()).await?;
        anyhow::ensure!(!groups.is_empty(), "the new cluster has no brokers yet; gantry status shows them");
        if let Some(other) = groups.iter().find(|group| group.setting("externalPermission").is_empty()) {
            anyhow::bail!(
                "{} is not a Gantry broker of this version; -n names the new cluster, --from the old one",
                other.name
            );
        }
        Ok(groups)
    }

    async fn old_groups(&self, snapshot: &Snapshot) -> anyhow::Result<Vec<Group>> {
        let is_new = |known: &BrokerData| {
            snapshot.new.iter().any(|new| new.name == known.broker_name && new.is_registered_as(known))
        };
        let mut all: Vec<_> = snapshot.name_servers.iter().flat_map(|server| &server.groups).collect();
        // If name servers disagree, use the entry with the most members.
        all.sort_by_key(|(_, known)| known.broker_addrs.len());
        let known: BTreeMap<_, _> = all.into_iter().filter(|(_, known)| !is_new(known)).collect();
        let cluster = self.old.choose(known.values().map(|group| group.cluster.as_str()).collect())?;
        let groups =
            self.read_groups(Side::Old, known.into_values().filter(|group| group.cluster == cluster)).await?;
        // A new broker mistaken for an old one would be made read-only.
        if let Some(joined) = groups.iter().find(|group| !group.setting(EXTERNAL).is_empty()) {
            anyhow::bail!(
                "{} has joined the old cluster, but the new name servers do not know it; check -n",
                joined.name
            );
        }
        Ok(groups)
    }

    async fn read_groups(
        &self,
        side: Side,
        known: impl Iterator<Item = &BrokerData>,
    ) -> anyhow::Result<Vec<Group>> {
        let mut groups = Vec::new();
        for known in known {
            let group = read_group(self.connections(side), known).await;
            let response_code =
                group.as_ref().err().and_then(|error| error.downcast_ref::<RequestError>()?.response_code());
            let hint = match (response_code, side) {
                (Some(ResponseCode::NO_PERMISSION), Side::Old) => " (--from-profile names a super user)",
                (Some(ResponseCode::NO_PERMISSION), Side::New) => " (--user names a super user)",
                _ => "",
            };
            groups
                .push(group.with_context(|| {
                    format!("query {} broker {}{hint}", side.as_str(), known.broker_name)
                })?);
        }
        Ok(groups)
    }

    async fn add_users(&self, snapshot: &mut Snapshot) -> Result<(), RequestError> {
        let is_secured = snapshot.old.iter().any(|old| acl::has_users(old) || acl::has_file(old));
        let old = snapshot.old.iter_mut().filter(|old| acl::has_users(old)).map(|old| (Side::Old, old));
        for (side, group) in
            old.chain(snapshot.new.iter_mut().filter(|_| is_secured).map(|new| (Side::New, new)))
        {
            let master = self.connections(side).to(&group.master).await?;
            group.users = users::list_users(&master, TIMEOUT).await?;
            group.acls = users::list_acls(&master, TIMEOUT).await?;
        }
        Ok(())
    }

    async fn add_routes(&self, snapshot: &mut Snapshot) -> anyhow::Result<()> {
        let topics: BTreeSet<String> =
            snapshot.all().flat_map(|group| group.topics.keys().cloned()).collect();
        for server in &mut snapshot.name_servers {
            let client = self.old.connections.to(&server.address).await?;
            let routes = try_join_limited(topics.iter().map(|topic| members::route(&client, topic))).await?;
            server.routes = topics
                .iter()
                .zip(routes)
                .filter_map(|(topic, route)| Some((topic.clone(), route?)))
                .collect();
        }
        Ok(())
    }
}

/// Returns those of `topics` whose delayed messages on a new master would hold back any move of their keys.
async fn with_delayed_keys(
    master: &Client,
    group: &Group,
    topics: &BTreeSet<String>,
) -> Result<BTreeSet<String>, RequestError> {
    let mut found = BTreeSet::new();
    for topic in topics.iter().filter(|topic| group.topics.contains_key(*topic)) {
        if survey::topic_stats(master, topic).await?.has_delayed_keys {
            found.insert(topic.clone());
        }
    }
    Ok(found)
}

/// Reads the open transactions of the side that a move has closed. `masters` are in the order of [`Snapshot::all`].
async fn add_transactions(
    snapshot: &mut Snapshot,
    masters: &[(Side, Client)],
    options: &StageOptions,
) -> anyhow::Result<()> {
    let is_closed = |topic: &String| {
        let mut copies = snapshot.all().filter_map(|group| group.topics.get(topic));
        copies.all(|copy| !perm::is_writeable(copy.perm))
    };
    if options.abandoned.contains(HALF_TOPIC) || !options.ordered.iter().any(is_closed) {
        return Ok(());
    }

    for (group, (side, master)) in snapshot.old.iter_mut().chain(&mut snapshot.new).zip(masters) {
        if options.moves_from == Some(*side) {
            group.topics_in_transactions = topics_in_transactions(master).await.with_context(|| {
                format!(
                    "find the open transactions of {} (--abandon {HALF_TOPIC} continues without them)",
                    group.name
                )
            })?;
        }
    }
    Ok(())
}

/// Counts the backlog of the sides in `counted`; during a move, only that of its topics.
async fn add_backlogs(
    snapshot: &mut Snapshot,
    masters: &[(Side, Client)],
    counted: &[Side],
    options: &StageOptions,
) -> anyhow::Result<()> {
    let topics = options.moves_from.map(|_| options.ordered.clone()).unwrap_or_default();
    // The proxies' heartbeats are of no use after a few minutes.
    let mut without_topics = options.abandoned_topics(snapshot);
    without_topics.insert(proxies::HEARTBEAT_TOPIC.to_owned());

    for (index, group) in snapshot.old.iter_mut().chain(&mut snapshot.new).enumerate() {
        let side = masters[index].0;
        if !counted.contains(&side) {
            continue;
        }

        // Consumers can catch up by a route time without prolonging the pause.
        let max_lag = (options.moves_from == Some(side)).then(|| options.route_time.max(MIN_TOLERATED_LAG));
        let mut others: Vec<Client> = masters.iter().map(|(_, master)| master.clone()).collect();
        let master = others.remove(index);
        let scope = Scope {
            topics: &topics,
            without_topics: &without_topics,
            without_groups: &options.abandoned,
            max_lag,
        };
        let mut found = backlog(&master, others, scope)
            .await
            .with_context(|| format!("count the backlog of {}", group.name))?;

        found.left_behind.retain(|unread| unread.topic != proxies::HEARTBEAT_TOPIC);
        group.backlog = Some(found);
    }
    Ok(())
}

async fn read_group(connections: &Connections, known: &BrokerData) -> anyhow::Result<Group> {
    let address = known.broker_addrs.get(&MASTER_ID).context("it has no master")?;
    let master = connections.to(address).await?;
    let (topics, modes) = (replica::topics(&master).await?, replica::request_modes(&master).await?);
    let mut group = Group {
        name: known.broker_name.clone(),
        master: address.clone(),
        topics: topics.topic_config_table,
        static_topics: topics.topic_queue_mapping_detail_map.into_keys().collect(),
        groups: replica::groups(&master).await?.into_groups(),
        modes: modes.message_request_mode_map.into_values().flat_map(BTreeMap::into_values).collect(),
        offsets: replica::offsets(&master).await?,
        ..Group::default()
    };
    for address in known.broker_addrs.values() {
        group.members.insert(address.clone(), replica::settings(&connections.to(address).await?).await?);
    }
    let mut system_topics = survey::system_topics(&master).await?;
    // A trace topic of another name is an ordinary topic for Gantry.
    system_topics.remove(group.setting("msgTraceTopicName"));
    system_topics.insert(TRACE_TOPIC.to_owned());
    remove_internals(&mut group, &system_topics);
    for (name, _) in group.topics.iter().filter(|(_, topic)| !perm::is_writeable(topic.perm)) {
        if survey::queues(&master, name).await?.values().all(|queue| queue.max_offset == 0) {
            group.never_written.insert(name.clone());
        }
    }
    Ok(group)
}

/// Removes system topics and groups. A group's retry topic is kept: consumers send to it directly when a read-only
/// broker rejects their send-back.
fn remove_internals(group: &mut Group, system_topics: &BTreeSet<String>) {
    group.groups.retain(|name, _| !is_system_group(name) && !is_mqtt_share(name));
    group.topics.retain(|name, _| {
        let is_owned = name.strip_prefix(RETRY_PREFIX).is_none_or(|of| group.groups.contains_key(of));
        is_for_consumers(name) && !system_topics.contains(name) && is_owned
    });
}

/// Reads a file of `mqadmin exportMetadata`.
pub fn exported(file: &Path) -> anyhow::Result<Group> {
    let read = || {
        let bytes = std::fs::read(file).and_then(manifest::encoding::decode)?.into_bytes();
        let topics = TopicConfigSerializeWrapper::decode(&bytes)?.topic_config_table;
        let groups = SubscriptionGroupWrapper::decode(&bytes)?.into_groups();
        anyhow::ensure!(!topics.is_empty() || !groups.is_empty(), "it has no topics and no consumer groups");
        Ok(Group { topics, groups, ..Group::default() })
    };
    let mut group =
        read().with_context(|| format!("read {} as the output of mqadmin exportMetadata", file.display()))?;
    remove_internals(&mut group, &BTreeSet::new());
    Ok(group)
}
