//! Raft RPCs to other controllers: JSON in remoting frames, over one connection per peer. Also tracks when each peer
//! last responded, which is the basis for leases.

use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use openraft::error::{InstallSnapshotError, RPCError, RaftError, RemoteError, Unreachable};
use openraft::network::{Backoff, RPCOption};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::{BasicNode, LogId, RaftNetwork, RaftNetworkFactory};
use parking_lot::Mutex;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use remoting::{Client, ClientOptions};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;

use super::disk::{Disk, RaftGroupId};
use super::{NodeId, Types};
use crate::settings::Settings;

/// A connection is dropped if a request gets no response for this long, because the host name may resolve to a new
/// address.
const CALL_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_DELAY: Duration = Duration::from_millis(150);

#[derive(Serialize, Deserialize)]
pub(super) struct Envelope {
    pub cluster: String,
    /// The intended recipient. `None` only for `Call::Introduce`, which any node at the address may handle.
    pub to: Option<(NodeId, RaftGroupId)>,
    pub call: Call,
}

#[derive(Serialize, Deserialize)]
pub(super) enum Call {
    Introduce,
    Append(AppendEntriesRequest<Types>),
    Vote(VoteRequest<NodeId>),
    Snapshot(InstallSnapshotRequest<Types>),
    /// The receiver lacks entries that it has acknowledged.
    Reverted,
}

/// The response to `Call::Introduce`: identifies the node at an address.
#[derive(Serialize, Deserialize)]
pub(super) struct Introduction {
    pub id: NodeId,
    #[serde(rename = "lineage")]
    pub raft_group: Option<RaftGroupId>,
    #[serde(rename = "leads")]
    pub is_leader: bool,
}

type Connection = Arc<tokio::sync::Mutex<Option<Client>>>;

#[derive(Clone)]
pub(super) struct Network {
    disk: Arc<Disk>,
    settings: Arc<Settings>,
    connections: Arc<Mutex<BTreeMap<String, Connection>>>,
    /// For each node, the term and send time of the last request in which it accepted this node as the leader.
    last_accepted: Arc<Mutex<BTreeMap<NodeId, (u64, Instant)>>>,
    /// The term in which each node last acknowledged entries, and the highest index that it acknowledged then.
    acknowledged: Arc<Mutex<BTreeMap<NodeId, (u64, u64)>>>,
    /// The address at which each node last introduced itself. Overrides its address in the Raft membership.
    known_addresses: Arc<Mutex<BTreeMap<NodeId, String>>>,
}

impl Network {
    pub fn new(disk: Arc<Disk>, settings: Arc<Settings>) -> Network {
        Network {
            disk,
            settings,
            connections: Arc::default(),
            last_accepted: Arc::default(),
            acknowledged: Arc::default(),
            known_addresses: Arc::default(),
        }
    }

    /// Returns the time since `node` last accepted this node as the leader in `term`, or `Duration::MAX` if it has not.
    pub fn contact_age(&self, node: NodeId, term: u64) -> Duration {
        match self.last_accepted.lock().get(&node) {
            _ if node == self.disk.node_id => Duration::ZERO,
            Some((known_term, sent)) if *known_term == term => sent.elapsed(),
            _ => Duration::MAX,
        }
    }

    /// Queries all addresses concurrently for the node that runs there.
    pub async fn introductions(&self, addresses: &[String]) -> Vec<(String, io::Result<Introduction>)> {
        let query = |address: &String| {
            let network = self.clone();
            let address = address.clone();
            async move {
                let response = network.call(&address, None, Call::Introduce).await;
                if let Ok(Introduction { id, .. }) = &response {
                    network.known_addresses.lock().insert(*id, address.clone());
                }
                (address, response)
            }
        };
        addresses.iter().map(query).collect::<JoinSet<_>>().join_all().await
    }

    async fn call<T: DeserializeOwned>(
        &self,
        address: &str,
        to: Option<NodeId>,
        call: Call,
    ) -> io::Result<T> {
        let cluster = self.settings.config.cluster.clone();
        let to = to.zip(self.disk.group_id().cloned());
        let body = serde_json::to_vec(&Envelope { cluster, to, call })?;
        let connection = self.connections.lock().entry(address.to_owned()).or_default().clone();

        // Runs in its own task because openraft cancels the call after one heartbeat interval. That is too short to
        // finish a slow DNS lookup or to detect a dead connection.
        let response =
            tokio::spawn(exchange(connection, address.to_owned(), self.settings.clone(), body)).await??;
        match response.code {
            ResponseCode::SUCCESS => Ok(serde_json::from_slice(&response.body)?),
            _ => Err(io::Error::new(io::ErrorKind::PermissionDenied, response.remark.unwrap_or_default())),
        }
    }
}

async fn exchange(
    connection: Connection,
    address: String,
    settings: Arc<Settings>,
    body: Vec<u8>,
) -> io::Result<remoting::Response> {
    let mut slot = tokio::time::timeout(RETRY_DELAY, connection.lock()).await?;
    let client = match slot.clone().filter(|client| !client.is_lost() && !client.is_outdated()) {
        Some(client) => client,
        None => {
            let options = ClientOptions {
                connect_timeout: CALL_TIMEOUT,
                tls: settings.tls.connector(),
                signer: settings.access.signer(),
                ..ClientOptions::default()
            };
            slot.insert(Client::connect(&address, options).await.map_err(io::Error::other)?).clone()
        }
    };
    drop(slot);

    let token = settings.token();
    let response =
        client.call(RequestCode::CONTROLLER_RAFT, &Fields(&[("token", &token)]), &body, CALL_TIMEOUT).await;
    if let (Err(_), Ok(mut slot)) = (&response, connection.try_lock()) {
        *slot = None;
    }
    response.map_err(io::Error::other)
}

impl RaftNetworkFactory<Types> for Network {
    type Network = PeerClient;

    async fn new_client(&mut self, target: NodeId, node: &BasicNode) -> PeerClient {
        PeerClient { network: self.clone(), target, address: node.addr.clone() }
    }
}

/// The RPC client for one node.
pub(super) struct PeerClient {
    network: Network,
    target: NodeId,
    address: String,
}

type RpcResult<T, E = RaftError<NodeId>> = Result<T, RPCError<NodeId, BasicNode, E>>;

impl PeerClient {
    async fn call<T: DeserializeOwned, E: Error + DeserializeOwned>(&self, call: Call) -> RpcResult<T, E> {
        let address = self.network.known_addresses.lock().get(&self.target).unwrap_or(&self.address).clone();
        match self.network.call::<Result<T, E>>(&address, Some(self.target), call).await {
            Ok(response) => response.map_err(|e| RemoteError::new(self.target, e).into()),
            Err(e) => Err(Unreachable::new(&e).into()),
        }
    }

    fn on_acknowledged(&self, term: u64, last: Option<LogId<NodeId>>) {
        let Some(last) = last else { return };
        let mut acknowledged = self.network.acknowledged.lock();
        let known = acknowledged.entry(self.target).or_default();
        *known = (term, last.index).max(*known);
    }

    fn has_acknowledged(&self, term: u64, entry: Option<LogId<NodeId>>) -> bool {
        let known = self.network.acknowledged.lock().get(&self.target).copied();
        known
            .zip(entry)
            .is_some_and(|((known_term, index), entry)| known_term == term && entry.index <= index)
    }
}

impl RaftNetwork<Types> for PeerClient {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> RpcResult<AppendEntriesResponse<NodeId>> {
        let sent = (request.vote.leader_id.term, Instant::now());
        let term = sent.0;
        let previous = request.prev_log_id;
        let last = request.entries.last().map(|entry| entry.log_id).or(previous);
        let response: RpcResult<_> = self.call(Call::Append(request)).await;

        match response {
            Ok(AppendEntriesResponse::Success) => self.on_acknowledged(term, last),
            // Hide this from openraft: it assumes that a log never reverts, and would panic or stop replicating to the
            // node.
            Ok(AppendEntriesResponse::Conflict) if self.has_acknowledged(term, previous) => {
                let _: RpcResult<()> = self.call(Call::Reverted).await;
                return Err(Unreachable::new(&io::Error::other("its log has reverted")).into());
            }
            _ => {}
        }

        if !matches!(response, Err(_) | Ok(AppendEntriesResponse::HigherVote(_))) {
            self.network.last_accepted.lock().insert(self.target, sent);
        }
        response
    }

    async fn vote(&mut self, request: VoteRequest<NodeId>, _: RPCOption) -> RpcResult<VoteResponse<NodeId>> {
        self.call(Call::Vote(request)).await
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> RpcResult<InstallSnapshotResponse<NodeId>, RaftError<NodeId, InstallSnapshotError>> {
        let vote = request.vote;
        let last = request.meta.last_log_id.filter(|_| request.done);
        let response: InstallSnapshotResponse<NodeId> = self.call(Call::Snapshot(request)).await?;
        if response.vote == vote {
            self.on_acknowledged(vote.leader_id.term, last);
        }
        Ok(response)
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(RETRY_DELAY))
    }
}
