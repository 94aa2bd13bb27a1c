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
use openraft::{BasicNode, LogId, RaftNetwork, RaftNetworkFactory, Vote};
use parking_lot::Mutex;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use remoting::{Client, ClientOptions};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::task::{JoinHandle, JoinSet};

use super::disk::{Disk, RaftGroupId};
use super::timing::Timing;
use super::{NodeId, Types};
use crate::settings::Settings;

/// A connection is dropped if a request gets no response for this long, because the host name may resolve to a new
/// address. [`Network::adapted`] extends it.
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
    /// Whether it has recently heard from a leader or taken part in an election, and so objects to another one.
    #[serde(default)]
    pub expects_leader: bool,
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
    pub timing: Arc<Mutex<Timing>>,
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
            timing: Arc::new(Mutex::new(Timing::new(Instant::now()))),
        }
    }

    /// Returns when the last request was sent in which `node` accepted this node as the leader in `term`.
    pub fn accepted_at(&self, node: NodeId, term: u64, now: Instant) -> Option<Instant> {
        match self.last_accepted.lock().get(&node) {
            _ if node == self.disk.node_id => Some(now),
            Some((known_term, sent)) if *known_term == term => Some(*sent),
            _ => None,
        }
    }

    /// Returns a timeout, extended if the controllers have recently been slow.
    pub fn adapted(&self, normal: Duration) -> Duration {
        normal.max(self.timing.lock().least_timeout(Instant::now()))
    }

    /// Queries the node at a member's address.
    pub async fn introduction_of(&self, node: NodeId, address: &str) -> io::Result<Introduction> {
        self.call(&self.address_of(node, address), None, Call::Introduce).await
    }

    fn address_of(&self, node: NodeId, in_membership: &str) -> String {
        self.known_addresses.lock().get(&node).map_or(in_membership, String::as_str).to_owned()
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

        // Runs in its own task, so that a call that is cancelled still detects a dead connection.
        let limit = self.adapted(CALL_TIMEOUT);
        let response =
            tokio::spawn(exchange(connection, address.to_owned(), self.settings.clone(), body, limit))
                .await??;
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
    limit: Duration,
) -> io::Result<remoting::Response> {
    let mut slot = tokio::time::timeout(RETRY_DELAY, connection.lock()).await?;
    let client = match slot.clone().filter(|client| !client.is_lost() && !client.is_outdated()) {
        Some(client) => client,
        None => {
            let options = ClientOptions {
                connect_timeout: limit,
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
        client.call(RequestCode::CONTROLLER_RAFT, &Fields(&[("token", &token)]), &body, limit).await;
    if let (Err(_), Ok(mut slot)) = (&response, connection.try_lock()) {
        *slot = None;
    }
    response.map_err(io::Error::other)
}

impl RaftNetworkFactory<Types> for Network {
    type Network = PeerClient;

    async fn new_client(&mut self, target: NodeId, node: &BasicNode) -> PeerClient {
        let peer = Peer { network: self.clone(), target, address: node.addr.clone() };
        PeerClient { peer, in_flight: None, late: None }
    }
}

/// The RPC client for one node.
///
/// openraft cancels an append after one heartbeat interval, and then repeats it. A slower peer would never get an entry
/// acknowledged. The request therefore continues in a task, and its response is returned for the repetition.
pub(super) struct PeerClient {
    peer: Peer,
    in_flight: Option<JoinHandle<RpcResult<Appended>>>,
    /// A response that arrived after its call was cancelled.
    late: Option<Appended>,
}

/// The response to an append, with what was sent.
struct Appended {
    vote: Vote<NodeId>,
    previous: Option<LogId<NodeId>>,
    last: Option<LogId<NodeId>>,
    response: AppendEntriesResponse<NodeId>,
}

#[derive(Clone)]
struct Peer {
    network: Network,
    target: NodeId,
    address: String,
}

type RpcResult<T, E = RaftError<NodeId>> = Result<T, RPCError<NodeId, BasicNode, E>>;

impl Peer {
    async fn call<T: DeserializeOwned, E: Error + DeserializeOwned>(&self, call: Call) -> RpcResult<T, E> {
        let address = self.network.address_of(self.target, &self.address);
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

    async fn append(self, request: AppendEntriesRequest<Types>) -> RpcResult<Appended> {
        let sent = Instant::now();
        let vote = request.vote;
        let term = vote.leader_id.term;
        let previous = request.prev_log_id;
        let last = last_of(&request);
        let response = self.call(Call::Append(request)).await?;

        match response {
            AppendEntriesResponse::Success => self.on_acknowledged(term, last),
            // Hide this from openraft: it assumes that a log never reverts, and would panic or stop replicating to the
            // node.
            AppendEntriesResponse::Conflict if self.has_acknowledged(term, previous) => {
                let _: RpcResult<()> = self.call(Call::Reverted).await;
                return Err(Unreachable::new(&io::Error::other("its log has reverted")).into());
            }
            _ => {}
        }

        if !matches!(response, AppendEntriesResponse::HigherVote(_)) {
            // A request of an earlier term may still have been in flight.
            let mut last_accepted = self.network.last_accepted.lock();
            let known = last_accepted.entry(self.target).or_insert((term, sent));
            *known = (term, sent).max(*known);
        }
        Ok(Appended { vote, previous, last, response })
    }
}

impl Appended {
    /// Returns whether it is the normal response to a heartbeat, which openraft does not repeat.
    fn is_heartbeat(&self) -> bool {
        self.previous == self.last && matches!(self.response, AppendEntriesResponse::Success)
    }

    /// Returns what this response says about a later request, if anything.
    fn response_to(&self, request: &AppendEntriesRequest<Types>) -> Option<AppendEntriesResponse<NodeId>> {
        let is_repetition = request.prev_log_id == self.previous && !request.entries.is_empty();
        match self.response {
            _ if request.vote != self.vote => None,
            AppendEntriesResponse::HigherVote(vote) => Some(AppendEntriesResponse::HigherVote(vote)),
            _ if !is_repetition => None,
            AppendEntriesResponse::Conflict => Some(AppendEntriesResponse::Conflict),
            AppendEntriesResponse::Success if last_of(request) <= self.last => {
                Some(AppendEntriesResponse::Success)
            }
            AppendEntriesResponse::Success => Some(AppendEntriesResponse::PartialSuccess(self.last)),
            AppendEntriesResponse::PartialSuccess(_) => None,
        }
    }
}

fn last_of(request: &AppendEntriesRequest<Types>) -> Option<LogId<NodeId>> {
    request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id)
}

impl PeerClient {
    /// Waits for the append in flight, if there is one. Cancel safe.
    async fn finish_append(&mut self) -> Option<RpcResult<Appended>> {
        let ended = self.in_flight.as_mut()?.await;
        self.in_flight = None;
        ended.ok()
    }
}

impl RaftNetwork<Types> for PeerClient {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> RpcResult<AppendEntriesResponse<NodeId>> {
        if let Some(Ok(late)) = self.finish_append().await
            && !late.is_heartbeat()
        {
            self.late = Some(late);
        }

        // A snapshot may have resolved a conflict since.
        self.late.take_if(|late| {
            matches!(late.response, AppendEntriesResponse::Conflict)
                && self.peer.has_acknowledged(late.vote.leader_id.term, late.previous)
        });
        if let Some(response) = self.late.as_ref().and_then(|late| late.response_to(&request)) {
            self.late = None;
            return Ok(response);
        }

        self.in_flight = Some(tokio::spawn(self.peer.clone().append(request)));
        match self.finish_append().await {
            Some(ended) => ended.map(|appended| appended.response),
            None => Err(Unreachable::new(&io::Error::other("the controller is stopping")).into()),
        }
    }

    async fn vote(&mut self, request: VoteRequest<NodeId>, _: RPCOption) -> RpcResult<VoteResponse<NodeId>> {
        self.peer.call(Call::Vote(request)).await
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> RpcResult<InstallSnapshotResponse<NodeId>, RaftError<NodeId, InstallSnapshotError>> {
        let vote = request.vote;
        let last = request.meta.last_log_id.filter(|_| request.done);
        let response: InstallSnapshotResponse<NodeId> = self.peer.call(Call::Snapshot(request)).await?;
        if response.vote == vote {
            self.peer.on_acknowledged(vote.leader_id.term, last);
        }
        Ok(response)
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(RETRY_DELAY))
    }
}

#[cfg(test)]
mod tests {
    use openraft::raft::AppendEntriesResponse::{Conflict, HigherVote, PartialSuccess, Success};
    use openraft::{CommittedLeaderId, Entry, EntryPayload};

    use super::*;

    fn id(index: u64) -> LogId<NodeId> {
        LogId::new(CommittedLeaderId::new(1, 1), index)
    }

    #[test]
    fn late_response_says_nothing_about_entries_that_were_not_sent() {
        let vote = Vote::new_committed(1, 1);
        let higher = Vote::new(2, 2);
        for (response, previous, last, expected) in [
            (Success, 3, 5, Some(Success)),
            (Success, 3, 4, Some(Success)),
            (Success, 3, 7, Some(PartialSuccess(Some(id(5))))),
            (Success, 5, 7, None),
            (Success, 3, 3, None),
            (Conflict, 3, 7, Some(Conflict)),
            (Conflict, 1, 5, None),
            (HigherVote(higher), 1, 1, Some(HigherVote(higher))),
        ] {
            let late = Appended { vote, previous: Some(id(3)), last: Some(id(5)), response };
            let entry = |index| Entry { log_id: id(index), payload: EntryPayload::Blank };
            let entries = (previous + 1..=last).map(entry).collect();
            let mut request =
                AppendEntriesRequest { vote, prev_log_id: Some(id(previous)), entries, leader_commit: None };
            assert_eq!(late.response_to(&request), expected, "after {previous} up to {last}");

            request.vote = Vote::new_committed(3, 1);
            assert_eq!(late.response_to(&request), None);
        }
    }
}
