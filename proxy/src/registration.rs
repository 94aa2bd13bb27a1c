//! Registers with each master the clients that use its topics, so that admin tools list them and transactions are
//! checked. Only producer groups are registered with a Java broker, which would otherwise include the proxy when
//! rebalancing queues among consumers.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use futures::{StreamExt, stream};
use protocol::bodies::heartbeat::{HeartbeatData, ProducerData};
use protocol::bodies::proxied::{ProxiedClients, UnregisteredSenders};
use protocol::codes::RequestCode;
use protocol::header::Serialization;
use protocol::json::JsonBody;
use protocol::requests::Fields;
use remoting::{Client, Response};
use tokio::time::{sleep, timeout};
use tracing::{debug, warn};

use crate::cluster::CALL_TIMEOUT;
use crate::cluster::metadata::Topic;
use crate::cluster::server::{Failure, Server};
use crate::error::{Code, ResponseError, Result, success};
use crate::sessions::Profile;
use crate::state::Proxy;

/// Minimum and maximum interval between two rounds, unless a consumer waits for one.
const MIN_INTERVAL: Duration = Duration::from_millis(500);
const MAX_INTERVAL: Duration = Duration::from_secs(10);
/// How long a consumer's start waits for a round. Below the SDKs' request timeout of 3 s.
const START_TIMEOUT: Duration = Duration::from_secs(2);
/// Number of clients that fit in one frame even with the largest settings.
const CLIENTS_PER_REQUEST: usize = 8;

/// A connection to a master and the clients registered over it. The master drops them when the connection closes.
struct Registration {
    client: Client,
    /// False once the broker has rejected PROXIED_CLIENTS as unsupported.
    lists_clients: bool,
    clients: HashMap<String, Arc<Profile>>,
    producer_groups: BTreeSet<String>,
}

pub async fn run(proxy: Arc<Proxy>) {
    let own_id = format!("gantry-proxy@{}", client::message::unique_key());
    let (mut registrations, mut masters) = (HashMap::new(), proxy.cluster.changes.subscribe());
    loop {
        proxy.sessions.expire();
        let last_report = proxy.sessions.last_report();
        let clients = proxy.sessions.connected();
        let topics = topics_of(&proxy, &clients).await;
        // Any master may report a transaction of a topic that the producer has not declared.
        let has_producers = clients.iter().any(|client| client.group().is_none());
        let mut rounds = Vec::new();
        for (broker, server) in proxy.cluster.masters() {
            let is_on_broker = |name: &str| topics.get(name).is_some_and(|topic| topic.is_on(&broker));
            let its_clients: Vec<_> =
                clients.iter().filter(|client| client.topics().any(is_on_broker)).cloned().collect();
            if has_producers || !its_clients.is_empty() {
                rounds.push(sync_clients(
                    &proxy,
                    registrations.remove(&server.addr),
                    server,
                    its_clients,
                    &own_id,
                ));
            }
        }
        registrations = join_all(rounds).await.into_iter().flatten().collect();
        proxy.sessions.registered_reports.send_replace(last_report);

        // An application may start dozens of consumers, one after the other.
        let _ = timeout(MIN_INTERVAL, proxy.sessions.awaited.notified()).await;
        tokio::select! {
            () = proxy.sessions.changed.notified() => {}
            _ = masters.changed() => {}
            () = sleep(MAX_INTERVAL) => {}
        }
    }
}

/// Waits until the masters have been told about a report of settings. One that does not respond must not fail a client.
pub async fn wait_for(proxy: &Proxy, report: u64) {
    let mut registered = proxy.sessions.registered_reports.subscribe();
    proxy.sessions.awaited.notify_one();
    let _ = timeout(START_TIMEOUT, registered.wait_for(|last| *last >= report)).await;
}

/// Returns the routes of the clients' topics, omitting those whose lookup fails or times out.
async fn topics_of(proxy: &Proxy, clients: &[Arc<Profile>]) -> HashMap<String, Arc<Topic>> {
    let names: BTreeSet<String> =
        clients.iter().flat_map(|client| client.topics()).map(str::to_owned).collect();
    let find = |name: String| async move {
        timeout(MIN_INTERVAL * 2, proxy.cluster.topic(&name)).await.ok()?.ok().map(|topic| (name, topic))
    };
    stream::iter(names).map(find).buffer_unordered(256).filter_map(std::future::ready).collect().await
}

/// Updates the clients registered with one master. After any failure, the next round registers all of them on a new
/// connection.
async fn sync_clients(
    proxy: &Proxy,
    registration: Option<Registration>,
    server: Arc<Server>,
    clients: Vec<Arc<Profile>>,
    own_id: &str,
) -> Option<(String, Registration)> {
    let mut registration = match registration
        .filter(|registration| !registration.client.is_lost() && !registration.client.is_outdated())
    {
        Some(registration) => registration,
        None => {
            let client = server.connect(Serialization::Json).await.ok()?;
            Registration {
                client,
                lists_clients: true,
                clients: HashMap::new(),
                producer_groups: BTreeSet::new(),
            }
        }
    };
    match registration.update(proxy, &clients, own_id).await {
        Ok(()) => return Some((server.addr.clone(), registration)),
        Err(ResponseError { code: Code::ProxyTimeout, message, .. }) => {
            debug!("clients not registered: {message}")
        }
        Err(ResponseError { message, .. }) => warn!(
            addr = server.addr,
            "clients not registered, so their transactions are not checked: {message}"
        ),
    }
    None
}

impl Registration {
    async fn update(&mut self, proxy: &Proxy, clients: &[Arc<Profile>], own_id: &str) -> Result<()> {
        if self.lists_clients {
            match self.list_clients(proxy, clients).await {
                Err(error) if error.code == Code::NotImplemented => self.lists_clients = false,
                listed => return listed,
            }
        }
        self.heartbeat(clients, own_id).await
    }

    async fn list_clients(&mut self, proxy: &Proxy, clients: &[Arc<Profile>]) -> Result<()> {
        let (mut before, mut joined) = (std::mem::take(&mut self.clients), Vec::new());
        for client in clients {
            let id = &client.metadata.connection.client_id;
            if before.remove(id).is_none_or(|registered| !Arc::ptr_eq(&registered, client)) {
                joined.push(client.metadata.clone());
            }
            self.clients.insert(id.clone(), client.clone());
        }
        let left: Vec<_> = before.into_keys().collect();
        let mut changes = vec![ProxiedClients::default()];
        changes.extend(left.chunks(1024).map(|left| ProxiedClients {
            left: left.to_vec(),
            disconnected: left.iter().filter(|id| proxy.sessions.has(id)).cloned().collect(),
            ..ProxiedClients::default()
        }));
        changes.extend(
            joined
                .chunks(CLIENTS_PER_REQUEST)
                .map(|joined| ProxiedClients { joined: joined.to_vec(), ..ProxiedClients::default() }),
        );
        for change in changes {
            let body = self.call(RequestCode::PROXIED_CLIENTS, &[], &change.encode()).await?.body;
            if body.is_empty() {
                continue;
            }
            for (topic, ids) in UnregisteredSenders::decode(&body).map_err(ResponseError::internal)?.by_topic
            {
                ids.iter()
                    .for_each(|id| proxy.sessions.on_transaction_elsewhere(&proxy.permissions, id, &topic));
            }
        }
        Ok(())
    }

    async fn heartbeat(&mut self, clients: &[Arc<Profile>], own_id: &str) -> Result<()> {
        let groups: BTreeSet<String> =
            clients.iter().flat_map(|client| client.metadata.producer_groups.clone()).collect();
        // Transaction checks that reach no producer would still count toward the broker's check limit.
        for removed in self.producer_groups.difference(&groups) {
            self.call(
                RequestCode::UNREGISTER_CLIENT,
                &[("clientID", own_id), ("producerGroup", removed)],
                &[],
            )
            .await?;
        }
        let heartbeat = HeartbeatData {
            client_id: own_id.to_owned(),
            producer_data_set: groups.iter().cloned().map(|group_name| ProducerData { group_name }).collect(),
            ..HeartbeatData::default()
        };
        self.producer_groups = groups;
        self.call(RequestCode::HEART_BEAT, &[], &heartbeat.encode()).await.map(drop)
    }

    async fn call(&self, code: RequestCode, fields: &[(&str, &str)], body: &[u8]) -> Result<Response> {
        success(self.client.call(code, &Fields(fields), body, CALL_TIMEOUT).await.map_err(Failure::from)?)
    }
}
