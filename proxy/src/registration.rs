//! Registers the clients with every master, so that their filters count, transactions are checked and admin tools list
//! them. A master without their topics gets them too, because it can get a topic at any time. Only producer groups are
//! registered with a Java broker, which would otherwise include the proxy when rebalancing queues among consumers.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::future::{AbortHandle, OptionFuture, abortable};
use futures::stream::FuturesUnordered;
use protocol::bodies::heartbeat::{HeartbeatData, ProducerData};
use protocol::bodies::proxied::{ProxiedClients, UnregisteredSenders};
use protocol::codes::RequestCode;
use protocol::header::Serialization;
use protocol::json::JsonBody;
use protocol::requests::Fields;
use remoting::{Client, Response};
use tokio::time::{sleep, timeout};
use tracing::{debug, warn};

use crate::cluster::server::{Failure, Server};
use crate::cluster::{CALL_TIMEOUT, Health};
use crate::error::{Code, ResponseError, Result, success};
use crate::sessions::Profile;
use crate::state::Proxy;

/// Minimum and maximum interval between two updates of a master. A new subscription does not wait for the minimum.
const MIN_INTERVAL: Duration = Duration::from_millis(500);
const MAX_INTERVAL: Duration = Duration::from_secs(10);
/// How long a consumer waits for the masters to confirm its subscriptions. Below the SDKs' request timeout of 3 s.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(2);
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

/// What follows an attempt to register with a master.
#[derive(Debug, PartialEq, Eq)]
struct Next {
    /// Whether consumers stop waiting for this master, because it has confirmed, or will not do so soon.
    is_settled: bool,
    /// The time to the next attempt, unless the clients change. It follows [`MIN_INTERVAL`].
    period: Duration,
    /// The number of error responses since the last success.
    rejections: u32,
}

impl Next {
    fn decide(failure: Option<Code>, health: Health, rejections: u32) -> Next {
        match failure {
            None => Next { is_settled: true, period: MAX_INTERVAL, rejections: 0 },
            // The proxy remembers a stopped or removed master for minutes.
            Some(Code::ProxyTimeout) => {
                Next { is_settled: health == Health::Unlisted, period: Duration::ZERO, rejections }
            }
            Some(code) => Next {
                is_settled: matches!(code, Code::Unauthorized | Code::Forbidden),
                period: MAX_INTERVAL.min(MIN_INTERVAL.saturating_mul(rejections)),
                rejections: rejections.saturating_add(1),
            },
        }
    }
}

/// Serves each master separately, so that one that hangs delays no other.
pub async fn run(proxy: Arc<Proxy>) {
    let own_id = format!("gantry-proxy@{}", client::message::unique_key());
    let mut master_changes = proxy.cluster.changes.subscribe();
    let mut running = FuturesUnordered::new();
    let mut by_addr = HashMap::<String, AbortHandle>::new();

    loop {
        proxy.sessions.expire();

        let masters = proxy.cluster.masters();
        let is_master = |addr: &str| masters.iter().any(|(_, master)| master.addr == addr);
        by_addr.extract_if(|addr, _| !is_master(addr)).for_each(|(_, work)| work.abort());
        proxy.settled_revisions.send_modify(|settled| settled.retain(|addr, _| is_master(addr)));

        for (_, master) in masters {
            by_addr.entry(master.addr.clone()).or_insert_with(|| {
                let (work, handle) = abortable(keep_registered(&proxy, master, &own_id));
                running.push(work);
                handle
            });
        }

        tokio::select! {
            Some(_) = running.next() => {}
            _ = master_changes.changed() => {}
            () = sleep(MAX_INTERVAL) => {}
        }
    }
}

/// Waits until the masters know a revision of the subscriptions. Until then, the other consumers of a group skip the
/// messages that only a new one selects. A master that does not respond must not fail a client, so the wait is bounded.
pub async fn wait_for(proxy: &Proxy, revision: u64) {
    let is_everywhere = |settled: &HashMap<String, u64>| {
        proxy.cluster.masters().iter().all(|(_, master)| {
            master.health() == Health::Lost || settled.get(&master.addr).is_some_and(|last| *last >= revision)
        })
    };

    let mut settled = proxy.settled_revisions.subscribe();
    let _ = timeout(CONFIRMATION_TIMEOUT, settled.wait_for(is_everywhere)).await;
}

/// Keeps the clients registered with one master. After any failure, it registers all of them on a new connection.
async fn keep_registered(proxy: &Proxy, master: Arc<Server>, own_id: &str) {
    let mut changes = proxy.sessions.revision.subscribe();
    let mut registration = None;
    let mut rejections = 0_u32;

    loop {
        let revision = *changes.borrow_and_update();
        let clients = proxy.sessions.connected();
        let mut period = MAX_INTERVAL;

        if registration.is_some() || !clients.is_empty() {
            let renewed = Registration::renew(registration.take(), proxy, &master, clients, own_id).await;
            let failure = renewed.as_ref().err();
            let next = Next::decide(failure.map(|error| error.code), master.health(), rejections);
            match failure {
                Some(error) if rejections == 0 && next.rejections > 0 => warn!(
                    addr = master.addr,
                    "clients not registered, so their filters and transaction checks may be missed: {}",
                    error.message
                ),
                Some(error) => debug!("clients not registered: {}", error.message),
                None => {}
            }

            registration = renewed.ok();
            rejections = next.rejections;
            period = next.period;
            if next.is_settled {
                proxy
                    .settled_revisions
                    .send_modify(|settled| _ = settled.insert(master.addr.clone(), revision));
            }
        }

        // An application may start dozens of consumers, one after the other.
        let _ = timeout(MIN_INTERVAL, changes.clone().wait_for(|latest| *latest > revision)).await;
        tokio::select! {
            _ = changes.changed() => {}
            Some(()) = OptionFuture::from(registration.as_ref().map(|it| it.client.lost())) => {}
            () = sleep(period) => {}
        }
    }
}

impl Registration {
    /// Updates the clients on the connection of `old`, or on a new one if that cannot be used.
    async fn renew(
        old: Option<Registration>,
        proxy: &Proxy,
        master: &Server,
        clients: Vec<Arc<Profile>>,
        own_id: &str,
    ) -> Result<Registration> {
        let mut registration = match old.filter(|old| !old.client.is_lost() && !old.client.is_outdated()) {
            Some(usable) => usable,
            None => Registration {
                client: master.connect(Serialization::Json).await?,
                lists_clients: true,
                clients: HashMap::new(),
                producer_groups: BTreeSet::new(),
            },
        };

        registration.update(proxy, &clients, own_id).await?;
        Ok(registration)
    }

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

#[cfg(test)]
mod tests {
    use super::Code::{Forbidden, ProxyTimeout, TooManyRequests};
    use super::Health::{Alive, Silent, Unlisted};
    use super::*;

    #[test]
    fn consumers_wait_only_for_a_master_that_may_still_confirm() {
        let next = |is_settled, period_ms, rejections| Next {
            is_settled,
            period: Duration::from_millis(period_ms),
            rejections,
        };
        let cases = [
            ("confirmed", None, Alive, 3, next(true, 10_000, 0)),
            ("hanging", Some(ProxyTimeout), Silent, 0, next(false, 0, 0)),
            ("connection lost", Some(ProxyTimeout), Alive, 2, next(false, 0, 2)),
            ("stopped", Some(ProxyTimeout), Unlisted, 0, next(true, 0, 0)),
            ("busy", Some(TooManyRequests), Alive, 0, next(false, 0, 1)),
            ("busy again", Some(TooManyRequests), Alive, 2, next(false, 1_000, 3)),
            ("busy for long", Some(TooManyRequests), Alive, 99, next(false, 10_000, 100)),
            (
                "busy, after a restart of the name servers",
                Some(TooManyRequests),
                Unlisted,
                0,
                next(false, 0, 1),
            ),
            ("forbidding", Some(Forbidden), Alive, 1, next(true, 500, 2)),
        ];

        for (name, failure, health, rejections, expected) in cases {
            assert_eq!(Next::decide(failure, health, rejections), expected, "{name}");
        }
    }
}
