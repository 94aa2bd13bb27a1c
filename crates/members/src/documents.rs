//! Reads the topics, groups and users on a cluster's masters, and executes the calls that `planner::documents` plans.

use std::collections::BTreeMap;
use std::time::Duration;

use admin::groups;
use admin::transactions::{self, Open};
use client::broker::{self, TIMEOUT};
use client::{Client, Connections, RequestError, namesrv, replica, survey, users};
use futures::{FutureExt, StreamExt, stream};
use planner::Timestamp;
use planner::access::users::APPLICATION;
use planner::documents::{self, Backlog, Call, Change, Entity, Kind, Plan, PlanInput, Queries, Tables, User};
use planner::observed::{GroupState, ReaderId};
use protocol::bodies::acl::subject;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::TopicConfig;
use protocol::names;
use protocol::names::is_system_group;
use rand::distr::{Alphanumeric, SampleString};
use tokio::time::{sleep, timeout};
use tracing::debug;

use crate::drain::mqtt::oldest_unread;
use crate::drain::{QueryError, open};
use crate::{Group, Groups, is_mqtt_share, is_mqtt_topic, quotas};

mod wire;

/// The maximum number of masters that are queried or updated concurrently.
const MAX_CONCURRENT_MASTERS: usize = 4;
/// The maximum number of open transactions that are read from a master. With more, every topic counts as having some.
const MAX_TRANSACTIONS: usize = 10_000;
/// The maximum number of topics or groups in one request. `BATCH_TIMEOUT` applies to each such request.
const BATCH: usize = 100;
const BATCH_TIMEOUT: Duration = Duration::from_secs(30);
/// How long to wait for new topics to appear in the name servers' routes.
const ROUTE_TIMEOUT: Duration = Duration::from_secs(3);
const ROUTE_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The addresses of a cluster. When they change, its documents must be reconciled again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    pub groups: Vec<Group>,
    pub name_servers: Vec<String>,
    /// The cluster name that brokers register. Without it, name servers remove a deleted topic for all clusters.
    pub cluster_name: Option<String>,
}

impl Target {
    /// Returns the target for all groups that are not being removed.
    pub fn of(groups: &Groups, cluster_name: &str) -> Target {
        Target {
            groups: groups
                .groups
                .iter()
                .filter(|group| group.state != GroupState::Removing)
                .cloned()
                .collect(),
            name_servers: groups.name_servers.clone(),
            cluster_name: Some(cluster_name.to_owned()),
        }
    }
}

/// One reconcile of a cluster's documents. Holds the state of the masters that responded, from planning until
/// execution.
pub struct Session {
    connections: Connections,
    target: Target,
    masters: BTreeMap<u32, MasterState>,
}

/// A connected master with its full settings, so that an update preserves those that no document declares.
struct MasterState {
    client: Client,
    name: String,
    topics: BTreeMap<String, TopicConfig>,
    groups: BTreeMap<String, SubscriptionGroupConfig>,
    users: BTreeMap<String, User>,
}

/// The entities whose calls failed, each with the error.
pub type Failures = Vec<(Entity, String)>;

/// Returns a random password of letters and digits.
pub fn generate_password(length: usize) -> String {
    Alphanumeric.sample_string(&mut rand::rng(), length)
}

impl Session {
    /// Adds the masters' current state to `input` and computes a plan. Changes nothing on the brokers.
    pub async fn plan(
        connections: Connections,
        target: Target,
        input: &mut PlanInput,
        now: Timestamp,
    ) -> (Session, Plan) {
        let queries = input.queries();
        let reads: Vec<_> =
            target.groups.iter().map(|group| read(&connections, group, &queries).boxed()).collect();
        let responses: Vec<_> = stream::iter(reads).buffered(MAX_CONCURRENT_MASTERS).collect().await;
        let mut masters = BTreeMap::new();
        input.masters.clear();
        input.follows_archive =
            !target.groups.is_empty() && target.groups.iter().all(|group| group.follows_archive);
        for (group, response) in target.groups.iter().zip(responses) {
            let name = group
                .master
                .as_ref()
                .map_or_else(|| format!("group {}", group.index), |master| master.name.clone());
            let tables = response
                .inspect_err(|why| debug!(master = name, "cannot read topics, groups and users: {why}"));
            let tables = tables.map(|(state, tables)| {
                masters.insert(group.index, state);
                tables
            });
            input.masters.push(documents::Master { index: group.index, name, state: group.state, tables });
        }
        add_mqtt_sessions(&masters, input).await;
        (Session { connections, target, masters }, documents::plan(input, now, &mut generate_password))
    }

    /// Executes the plan's calls. Failures are recorded in the plan and returned. Safe to cancel: the next plan
    /// contains the remaining calls.
    pub async fn execute(self, plan: &mut Plan) -> Failures {
        let calls_of = |index: u32| plan.calls.iter().filter(|call| call.master == index).collect::<Vec<_>>();
        let updates: Vec<_> = self
            .masters
            .iter()
            .map(|(index, master)| self.update_master(master, calls_of(*index)).boxed())
            .collect();
        let mut failures: Failures = stream::iter(updates).buffered(MAX_CONCURRENT_MASTERS).concat().await;
        failures.iter().for_each(|(entity, why)| plan.mark_failed(entity, why));
        let deleted = plan.deleted_topics();
        for address in &self.target.name_servers {
            if let Err(error) = self.delete_routes(address, &deleted).await {
                for topic in &deleted {
                    plan.mark_failed(topic, &error.to_string());
                    failures.push((topic.clone(), error.to_string()));
                }
            }
        }
        failures
    }

    async fn update_master(&self, master: &MasterState, mut calls: Vec<&Call>) -> Failures {
        // Users first, so that revoking a permission is not delayed.
        calls.sort_by_key(|call| (std::cmp::Reverse(call.entity.kind), call.change == Change::Delete));
        let same_kind = |a: &&Call, b: &&Call| {
            matches!(
                (&a.change, &b.change),
                (Change::Topic(_), Change::Topic(_)) | (Change::Group(_), Change::Group(_))
            )
        };
        let mut batches: Vec<&[&Call]> =
            calls.chunk_by(same_kind).flat_map(|same_kind| same_kind.chunks(BATCH)).rev().collect();
        let mut failures = Failures::new();
        while let Some(batch) = batches.pop() {
            let Err(error) = master.apply(batch).await else { continue };
            let failed = match error.response_code() {
                // Retry one by one, so that one invalid entry does not block the others.
                Some(_) if batch.len() > 1 => {
                    batches.extend(batch.chunks(1));
                    continue;
                }
                Some(_) => batch.to_vec(),
                // The master is unreachable: each remaining call would also run into its timeout.
                None => [batch, &std::mem::take(&mut batches).concat()].concat(),
            };
            failures
                .extend(failed.iter().map(|call| (call.entity.clone(), format!("{}: {error}", master.name))));
        }
        let is_new = |call: &&&Call| {
            matches!(call.change, Change::Topic(_)) && !master.topics.contains_key(&call.entity.name)
        };
        let last = calls.iter().rfind(is_new).filter(|_| failures.is_empty());
        if let Some(call) = last {
            // Clients send as soon as they see Ready, so wait for the route. A slower name server still gets it later.
            let _ = timeout(ROUTE_TIMEOUT, self.wait_for_route(&call.entity.name, &master.name)).await;
        }
        failures
    }

    async fn wait_for_route(&self, topic: &str, master: &str) {
        for address in &self.target.name_servers {
            let Ok(client) = self.connections.to(address).await else { continue };
            while !namesrv::topic_route(&client, topic)
                .await
                .is_ok_and(|route| route.queue_datas.iter().any(|at| at.broker_name == master))
            {
                sleep(ROUTE_POLL_INTERVAL).await;
            }
        }
    }

    async fn delete_routes(&self, name_server: &str, topics: &[Entity]) -> Result<(), RequestError> {
        for topic in topics {
            let client = self.connections.to(name_server).await?;
            namesrv::delete_topic(&client, &topic.name, self.target.cluster_name.as_deref()).await?;
        }
        Ok(())
    }
}

async fn read(
    connections: &Connections,
    group: &Group,
    queries: &Queries,
) -> Result<(MasterState, Tables), String> {
    let master = group.master.as_ref().ok_or("it has no master")?;
    let read = async {
        let client = open(connections, master).await?;
        let topics = replica::topics(&client).await?.topic_config_table;
        let groups = replica::groups(&client).await?.subscription_group_table;
        let mut state =
            MasterState { client, name: master.name.clone(), topics, groups, users: BTreeMap::new() };
        let tables = state.tables(queries).await?;
        state.users = tables.users.clone();
        Ok::<_, QueryError>((state, tables))
    };
    read.await.map_err(|error| error.to_string())
}

/// Adds persistent MQTT sessions to the backlogs of topics that lose queues, as a consumer group that has read only the
/// queues whose last message it has passed. A backlog for which that fails becomes unknown.
async fn add_mqtt_sessions(masters: &BTreeMap<u32, MasterState>, input: &mut PlanInput) {
    let homes = masters.values().filter(|master| master.topics.values().any(is_mqtt_topic));
    let clients: Vec<Client> = homes.map(|master| master.client.clone()).collect();
    for observed in &mut input.masters {
        let (Some(master), Ok(tables)) = (masters.get(&observed.index), &mut observed.tables) else {
            continue;
        };
        if tables.backlogs.is_empty() {
            continue;
        }

        if let Err(error) = master.add_mqtt_offsets(&clients, &mut tables.backlogs).await {
            debug!(master = master.name, "cannot query the MQTT sessions: {error}");
            tables.backlogs.clear();
        }
    }
}

impl MasterState {
    async fn add_mqtt_offsets(
        &self,
        masters: &[Client],
        backlogs: &mut BTreeMap<String, Backlog>,
    ) -> Result<(), QueryError> {
        let topics: Vec<&String> = backlogs.keys().collect();
        let unread = oldest_unread((&self.name, &self.client), masters, &topics).await?;
        for (topic, first) in unread {
            let queues = survey::queues(&self.client, &topic).await?.into_iter();
            let passed = queues
                .filter(|(_, at)| at.last_update_timestamp < first.stored_ms)
                .map(|(id, at)| (id, at.max_offset));
            backlogs
                .entry(topic)
                .or_default()
                .offsets
                .insert(ReaderId::MqttSessions.to_string(), passed.collect());
        }
        Ok(())
    }

    async fn tables(&self, queries: &Queries) -> Result<Tables, RequestError> {
        let mut tables = Tables { backlogs: self.backlogs(queries).await?, ..Tables::default() };
        tables.topics = self.topics.iter().map(|(name, topic)| (name.clone(), wire::topic(topic))).collect();
        tables.groups = self.groups.iter().map(|(name, group)| (name.clone(), wire::group(group))).collect();
        let system = survey::system_topics(&self.client).await?;
        for name in
            system.iter().map(String::as_str).chain(names::NOT_SENDABLE).chain([names::AUTO_CREATE_TOPIC])
        {
            tables.built_in.insert(Entity::new(Kind::Topic, name));
        }
        for topic in self.topics.values().filter(|topic| is_mqtt_topic(topic)) {
            tables.built_in.insert(Entity::new(Kind::Topic, &topic.topic_name));
        }
        for name in self.groups.keys().filter(|name| is_system_group(name) || is_mqtt_share(name)) {
            tables.built_in.insert(Entity::new(Kind::Group, name));
        }
        if queries.quota_support {
            tables.quota_support = quotas::Settings::read(&self.client).await?.support;
        }
        if queries.users {
            let acls = users::list_acls(&self.client, TIMEOUT).await?;
            let acls: BTreeMap<_, _> = acls.into_iter().map(|acl| (acl.subject.clone(), acl)).collect();
            for info in users::list_users(&self.client, TIMEOUT).await? {
                let user = wire::user(&info, acls.get(&subject(&info.username)));
                // A user from a credential file is listed without a password.
                if info.password.is_none() && (user.is_super || info.username == APPLICATION.name) {
                    _ = tables.built_in.insert(Entity::new(Kind::User, &info.username));
                } else {
                    _ = tables.users.insert(info.username, user);
                }
            }
        }
        Ok(tables)
    }

    async fn backlogs(&self, queries: &Queries) -> Result<BTreeMap<String, Backlog>, RequestError> {
        let count = |name: &str| {
            self.topics.get(name).map_or(0, |topic| topic.read_queue_nums.max(topic.write_queue_nums))
        };
        let shrinking: Vec<&String> = queries
            .retained_queues
            .iter()
            .filter(|(name, kept)| count(name) > **kept)
            .map(|(name, _)| name)
            .collect();
        let mut backlogs = BTreeMap::new();
        if shrinking.is_empty() {
            return Ok(backlogs);
        }
        // Read these before the queues, so that a message that is delivered in between is counted in one of them.
        let open = transactions::open_at(&self.client, None, MAX_TRANSACTIONS).await?;
        let timers = survey::pending_timers_by_topic(&self.client).await?;
        for name in shrinking {
            let queues = survey::queues(&self.client, name).await?;
            // For a topic without read permission, brokers list only the write queues.
            if queues.contains_key(&(count(name) - 1)) {
                let queues = queues.into_iter().map(|(id, at)| (id, at.min_offset..at.max_offset)).collect();
                let timers = timers.get(name).copied().unwrap_or(0);
                let has_open_transactions = may_have_transactions(&open, name);
                let backlog = Backlog { queues, timers, has_open_transactions, offsets: BTreeMap::new() };
                backlogs.insert(name.clone(), backlog);
            }
        }

        // A consumer that ran only briefly has a start time but no offsets.
        let subscriptions = replica::subscriptions(&self.client).await?.unwrap_or_default();
        let started = subscriptions.into_iter().filter(|(_, it)| !it.has_only_history()).map(|(key, _)| key);
        let is_application =
            |key: &String| key.split_once('@').is_some_and(|(_, group)| !is_system_group(group));
        let started = started.filter(is_application).map(|key| (key, BTreeMap::new()));
        for (key, offsets) in started.chain(replica::offsets(&self.client).await?) {
            if let Some((topic, group)) = key.split_once('@')
                && let Some(backlog) = backlogs.get_mut(topic)
            {
                backlog.offsets.insert(group.to_owned(), offsets);
            }
        }
        Ok(backlogs)
    }

    async fn apply(&self, batch: &[&Call]) -> Result<(), RequestError> {
        let (client, mut topics, mut groups) = (&self.client, Vec::new(), Vec::new());
        for Call { entity: Entity { kind, name }, change, .. } in batch {
            match (change, kind) {
                (Change::Topic(topic), _) => {
                    topics.push(wire::topic_config(name, topic, self.topics.get(name)))
                }
                (Change::Group(group), _) => {
                    groups.push(wire::group_config(name, group, self.groups.get(name)))
                }
                (Change::User(user), _) => self.put_user(name, user).await?,
                (Change::Delete, Kind::Topic) => broker::delete_topic(client, name).await?,
                (Change::Delete, Kind::Group) => groups::requests::delete(client, name).await?,
                (Change::Delete, Kind::User) => users::delete_user(client, name, TIMEOUT).await?,
            }
        }
        if !topics.is_empty() {
            broker::create_topics(client, topics, broker::UsedQueues::Remove, BATCH_TIMEOUT).await?;
        }
        if !groups.is_empty() {
            broker::create_groups(client, groups, BATCH_TIMEOUT).await?;
        }
        Ok(())
    }

    /// Creates or updates a user. It is enabled only after its ACL is in place, because a `Deny` may be its only
    /// restriction.
    async fn put_user(&self, name: &str, user: &User) -> Result<(), RequestError> {
        let existing = self.users.get(name);
        let intermediate = User {
            enabled: user.enabled && existing.is_some_and(|existing| existing.enabled),
            ..user.clone()
        };
        let info = wire::user_info(name, &intermediate);
        match existing {
            None => users::create_user(&self.client, &info, TIMEOUT).await?,
            Some(_) => users::update_user(&self.client, &info, TIMEOUT).await?,
        }
        if existing.is_none_or(|existing| existing.acl != user.acl) {
            users::set_acl(&self.client, &wire::acl_info(name, &user.acl), TIMEOUT).await?;
        }
        if intermediate != *user {
            users::update_user(&self.client, &wire::user_info(name, user), TIMEOUT).await?;
        }
        Ok(())
    }
}

fn may_have_transactions(open: &Open, topic: &str) -> bool {
    match open {
        Open::Known(known) => {
            known.halves.len() >= MAX_TRANSACTIONS || known.halves.iter().any(|half| half.topic == topic)
        }
        Open::AtMost(count) => *count > 0,
        Open::NoMaster => true,
    }
}
