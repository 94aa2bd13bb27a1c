//! Keeps a client ID unique among all gateways.
//!
//! A gateway joins a producer group that is named after the ID at every master, and then lists its members. Of two
//! gateways that do so, at least one sees the other, as long as they reach one master in common. Brokers store nothing
//! for a producer group, and forget a member when its connection closes. The ID of a gateway that hangs, or whose
//! machine has failed, is free after [`LEASE`].

use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use frontend::cluster::server::Request;
use frontend::cluster::{CALL_TIMEOUT, HEDGE_DELAY};
use frontend::now_ms;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use protocol::bodies::connection::ProducerConnection;
use protocol::bodies::heartbeat::{HeartbeatData, ProducerData};
use protocol::codes::RequestCode;
use protocol::json::JsonBody;
use protocol::requests::{Fields, NoFields};
use protocol::signature::{Key, Secret};
use remoting::Response;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::Amqp;
use super::error::{Condition, Error};
use super::sender::is_generated;

const LEASE: Duration = Duration::from_secs(15);
const RENEWAL: Duration = Duration::from_secs(5);
/// How long a claim waits for the ID, which a connection that has just closed may still hold.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(2);

/// Keeps other connections from using a client ID.
pub struct ClientIdGuard {
    _held: oneshot::Receiver<()>,
}

struct Claim {
    amqp: Arc<Amqp>,
    group: String,
    /// False for a random ID that a client library has generated, which is not worth a request to each master.
    is_cluster_wide: bool,
}

/// Claims a client ID. Each user has its own IDs, so that it cannot lock out another's clients. Cancel safe.
pub async fn claim(amqp: &Arc<Amqp>, user: &str, client_id: &str) -> Result<ClientIdGuard, Error> {
    let hash = BASE64.encode(Key::new(&Secret::new(user)).mac(client_id.as_bytes()));
    let group = format!("{}{hash}", access::JMS_CLIENT_PREFIX);
    let claim = Claim { amqp: amqp.clone(), group, is_cluster_wide: !is_generated(client_id) };
    let ((granted, is_granted), (holder, held)) = (oneshot::channel(), oneshot::channel());
    amqp.gateway.spawn(claim.run(granted, holder));
    match is_granted.await {
        Ok(()) => Ok(ClientIdGuard { _held: held }),
        Err(_) => Err(Condition::Locked.error(format_args!("client id {client_id:.200} is in use"))),
    }
}

impl Claim {
    async fn run(self, granted: oneshot::Sender<()>, mut holder: oneshot::Sender<()>) {
        let deadline = Instant::now() + CLAIM_TIMEOUT;
        while !Box::pin(self.try_acquire()).await {
            if Instant::now() >= deadline || holder.is_closed() {
                return;
            }
            // Two gateways that claim an ID at the same time both withdraw, and must not meet again.
            sleep(Duration::from_millis(rand::random_range(20..200))).await;
        }
        let _ = granted.send(());
        while timeout(RENEWAL, holder.closed()).await.is_err() {
            Box::pin(self.register()).await;
        }
        Box::pin(self.release()).await;
    }

    async fn try_acquire(&self) -> bool {
        if !self.amqp.client_ids.lock().insert(self.group.clone()) {
            return false;
        }
        self.register().await;
        let is_free = !self.is_held_elsewhere().await;
        if !is_free {
            self.release().await;
        }
        is_free
    }

    /// Joins the group under the gateway's id and the end of the lease, which replaces the previous entry.
    async fn register(&self) {
        let body = HeartbeatData {
            client_id: format!("{} {}", self.amqp.id, now_ms() + LEASE.as_millis() as i64),
            producer_data_set: vec![ProducerData { group_name: self.group.clone() }],
            ..Default::default()
        }
        .encode();
        self.call_masters(Request { body: &body, ..Request::new(RequestCode::HEART_BEAT, &NoFields) }).await;
    }

    async fn is_held_elsewhere(&self) -> bool {
        let fields = Fields(&[("producerGroup", &*self.group)]);
        let lists = self.call_masters(Request::new(RequestCode::GET_PRODUCER_CONNECTION_LIST, &fields)).await;
        let lists = lists.iter().filter_map(|list| ProducerConnection::decode(&list.body).ok());
        lists.flat_map(|list| list.connection_set).any(|member| {
            member.client_id.rsplit_once(' ').is_some_and(|(gateway, until_ms)| {
                gateway != self.amqp.id && until_ms.parse().is_ok_and(|until: i64| now_ms() < until)
            })
        })
    }

    async fn release(&self) {
        let fields = Fields(&[("clientID", &*self.amqp.id), ("producerGroup", &*self.group)]);
        self.call_masters(Request::new(RequestCode::UNREGISTER_CLIENT, &fields)).await;
        self.amqp.client_ids.lock().remove(&self.group);
    }

    /// Sends a request to every master. After the first response, it waits only briefly for the others.
    async fn call_masters(&self, request: Request<'_>) -> Vec<Response> {
        if !self.is_cluster_wide {
            return Vec::new();
        }
        let masters = self.amqp.gateway.cluster.all_masters().await;
        let deadline = Instant::now() + CALL_TIMEOUT;
        let (mut calls, mut responses, mut until) = (FuturesUnordered::new(), Vec::new(), deadline);
        for (_, master) in &masters {
            calls.push(master.call(request, deadline));
        }
        while let Ok(Some(result)) = timeout_at(until, calls.next()).await {
            if let Ok(response) = result {
                responses.push(response);
                until = until.min(Instant::now() + HEDGE_DELAY);
            }
        }
        responses
    }
}
