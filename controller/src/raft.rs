//! Raft consensus among controllers, built on openraft. The rest of the crate uses [`Node`] to propose commands and to
//! read the replicated state.
//!
//! - `disk`: the database file; `damage`: recovery from its corruption; `log`, `machine`: openraft's two stores
//! - `network`: requests between controllers; `peers`: reconciles the Raft membership with `controllerPeers`
//! - `candidacy`: when this node may start an election; `timing`: timeouts that adapt; `runtime`: the wait for votes

// openraft's error types are large, and we cannot change them.
#![allow(clippy::result_large_err)]

pub mod candidacy;
mod damage;
mod disk;
mod log;
mod machine;
mod network;
pub mod peers;
mod runtime;
mod timing;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Cursor};
use std::sync::Arc;
use std::time::{Duration, Instant};

pub use disk::Disk;
use disk::RaftGroupId;
use network::{Call, Envelope, Introduction, Network};
use openraft::raft::AppendEntriesResponse;
use openraft::{BasicNode, RaftMetrics, ServerState, SnapshotPolicy};
use protocol::bodies::controller_status::Peer;
use serde::Serialize;
use tokio::sync::{Notify, watch};
use tracing::info;

use crate::error::ResponseError;
use crate::settings::Settings;
use crate::state::{Applied, Command, Rejected, State};

openraft::declare_raft_types!(pub Types: D = Command, R = Result<Applied, Rejected>, AsyncRuntime = runtime::Runtime);

/// Generated randomly when a database is created, so a controller that lost its disk is a new node and cannot vote
/// twice.
type NodeId = u64;
type Metrics = RaftMetrics<NodeId, BasicNode>;

/// How long to wait for a proposal to commit.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);
/// A peer that has not responded for this long is unavailable. A leader without an available majority rejects broker
/// requests. See [`Node::peer_timeout`].
const PEER_TIMEOUT: Duration = Duration::from_secs(1);
/// From this adapted timeout on, the controllers are too slow for the normal timeouts of brokers.
const SLOW: Duration = Duration::from_millis(1_500);
/// Number of log entries between snapshots.
const SNAPSHOT_INTERVAL: u64 = 64;

/// This controller's Raft node.
pub struct Node {
    raft: openraft::Raft<Types>,
    metrics: watch::Receiver<Metrics>,
    state: watch::Receiver<Arc<State>>,
    disk: Arc<Disk>,
    settings: Arc<Settings>,
    network: Network,
    /// Signalled when the leader finds that this node has lost entries that it had acknowledged.
    reverted: Notify,
}

/// A node's current Raft role and log positions.
#[derive(Debug, Clone, Copy)]
pub struct RaftStatus {
    pub term: u64,
    pub is_leader: bool,
    pub is_voter: bool,
    pub last_index: u64,
    pub applied_index: u64,
    pub snapshot_index: u64,
    /// On a leader: the time since it sent the last request that a majority has acknowledged.
    pub quorum_age: Duration,
}

impl Node {
    /// Starts the node from the state on disk.
    pub async fn start(disk: Arc<Disk>, settings: Arc<Settings>) -> io::Result<Node> {
        // A follower starts an election after the maximum plus a random time in this range: 1.3 to 1.6 s, less than a
        // lease. `candidacy` must allow it too.
        let config = openraft::Config {
            cluster_name: settings.config.cluster.clone(),
            heartbeat_interval: 150,
            election_timeout_min: runtime::MIN_ELECTION_TIMEOUT.as_millis() as u64,
            election_timeout_max: timing::LEADER_TIMEOUT.as_millis() as u64,
            enable_elect: false,
            install_snapshot_timeout: 10_000,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(SNAPSHOT_INTERVAL),
            snapshot_max_chunk_size: 256 << 10,
            max_in_snapshot_log_to_keep: SNAPSHOT_INTERVAL / 4,
            ..openraft::Config::default()
        };
        let config = Arc::new(config.validate().map_err(io::Error::other)?);

        let machine = machine::Machine::open(disk.clone()).await?;
        let state = machine.subscribe();
        let network = Network::new(disk.clone(), settings.clone());
        let raft =
            openraft::Raft::new(disk.node_id, config, network.clone(), log::Log(disk.clone()), machine);
        let raft = raft.await.map_err(io::Error::other)?;

        let node =
            Node { metrics: raft.metrics(), raft, state, disk, settings, network, reverted: Notify::new() };
        node.finish_bootstrap().await?;
        Ok(node)
    }

    pub fn id(&self) -> String {
        hex(self.disk.node_id)
    }

    pub fn identity(&self) -> Option<String> {
        self.disk.group_id().map(|raft_group| raft_group.identity.clone())
    }

    /// Returns the state that this node has applied so far.
    pub fn state(&self) -> Arc<State> {
        self.state.borrow().clone()
    }

    pub fn state_changes(&self) -> watch::Receiver<Arc<State>> {
        self.state.clone()
    }

    /// Returns a receiver that is notified by every tick of Raft and by every change of its role, leader or members.
    pub fn activity(&self) -> watch::Receiver<Metrics> {
        self.metrics.clone()
    }

    pub fn raft_status(&self) -> RaftStatus {
        let metrics = self.metrics.borrow();
        let membership = metrics.membership_config.membership();
        let now = Instant::now();

        RaftStatus {
            term: metrics.current_term,
            is_leader: metrics.state == ServerState::Leader,
            is_voter: membership.voter_ids().any(|id| id == metrics.id),
            last_index: metrics.last_log_index.unwrap_or(0),
            applied_index: metrics.last_applied.map_or(0, |id| id.index),
            snapshot_index: metrics.snapshot.map_or(0, |id| id.index),
            quorum_age: self
                .majority_contact(&metrics, now)
                .map_or(Duration::MAX, |at| now.saturating_duration_since(at)),
        }
    }

    /// On a leader: returns when it sent the last request that a majority has acknowledged. openraft's own metric does
    /// not advance while this process or its Raft task is stalled.
    fn majority_contact(&self, metrics: &Metrics, now: Instant) -> Option<Instant> {
        let of_majority = |voters: &BTreeSet<NodeId>| {
            let mut times: Vec<_> =
                voters.iter().map(|id| self.network.accepted_at(*id, metrics.current_term, now)).collect();
            times.sort();
            times.into_iter().nth_back(voters.len() / 2).flatten()
        };
        metrics.membership_config.membership().get_joint_config().iter().map(of_majority).min().flatten()
    }

    /// Returns how long a peer may be silent before it counts as unavailable.
    pub fn peer_timeout(&self) -> Duration {
        self.network.adapted(PEER_TIMEOUT)
    }

    /// Returns how long the controllers may currently take to respond, or zero if they run at normal speed.
    pub fn delay(&self) -> Duration {
        Some(self.peer_timeout()).filter(|timeout| *timeout >= SLOW).unwrap_or_default()
    }

    fn commit_timeout(&self) -> Duration {
        COMMIT_TIMEOUT + self.delay()
    }

    /// Returns the members of the Raft group, sorted by address.
    pub fn peers(&self) -> Vec<Peer> {
        let mut peers: Vec<_> = self.members().into_values().collect();
        peers.sort_by(|a, b| a.address.cmp(&b.address));
        peers
    }

    /// Returns the leader, if this node knows one.
    pub fn leader(&self) -> Option<Peer> {
        let leader = self.metrics.borrow().current_leader?;
        self.members().remove(&leader)
    }

    fn members(&self) -> BTreeMap<NodeId, Peer> {
        let metrics = self.metrics.borrow();
        let membership = metrics.membership_config.membership();
        let now = Instant::now();
        let peer_timeout = self.peer_timeout();
        let peer = |(id, node): (&NodeId, &BasicNode)| {
            let matched = metrics.replication.as_ref().and_then(|all| *all.get(id)?);
            let caught_up = matched.is_some()
                && matched >= metrics.last_applied
                && self
                    .network
                    .accepted_at(*id, metrics.current_term, now)
                    .is_some_and(|at| now < at + peer_timeout);
            let voter = membership.voter_ids().any(|voter| voter == *id);
            (*id, Peer { node_id: hex(*id), address: node.addr.clone(), voter, caught_up })
        };
        membership.nodes().map(peer).collect()
    }

    /// Commits and applies a command. The command may still take effect after [`ResponseError::NotLeader`] or cancellation.
    pub async fn propose(&self, command: Command) -> Result<Applied, ResponseError> {
        // Validate locally first, so that a client that repeats a rejected request does not fill the log.
        self.state().validate(&command)?;
        match tokio::time::timeout(self.commit_timeout(), self.raft.client_write(command)).await {
            Ok(Ok(written)) => Ok(written.data?),
            _ => Err(self.not_leader()),
        }
    }

    pub fn not_leader(&self) -> ResponseError {
        ResponseError::NotLeader(
            self.leader().filter(|leader| leader.node_id != self.id()).map(|leader| leader.address),
        )
    }

    /// Bootstraps a single-node Raft group with the given identity. Does nothing if this node is already in a group
    /// with that identity.
    pub async fn initialize(&self, identity: &str) -> Result<(), String> {
        if self.disk.group_id().is_none() {
            // A command that is repeated after the first controller lost its disk must not bootstrap a second group.
            for (address, response) in self.network.introductions(&self.settings.live().peers).await {
                if let Ok(Introduction { raft_group: Some(remote), is_leader, .. }) = response
                    && remote.founder != self.disk.node_id
                    && (is_leader || remote.identity == identity)
                {
                    return Err(format!(
                        "{address} is in Raft group {} already; its leader will add this controller",
                        remote.identity
                    ));
                }
            }
        }

        let wanted = RaftGroupId { identity: identity.to_owned(), founder: self.disk.node_id };
        let own = self.disk.join(wanted).await.map_err(|e| format!("store the identity: {e}"))?;
        if own.identity != identity {
            return Err(format!(
                "this controller is in Raft group {}, not {identity}; only one with an empty store can bootstrap a group",
                own.identity
            ));
        }

        self.finish_bootstrap().await.map_err(|e| format!("bootstrap the Raft group: {e}"))
    }

    /// Writes the first log entry if this node is the founder. Also runs at startup, because the identity is stored
    /// first and a crash may happen in between.
    async fn finish_bootstrap(&self) -> io::Result<()> {
        let Some(raft_group) =
            self.disk.group_id().filter(|raft_group| raft_group.founder == self.disk.node_id)
        else {
            return Ok(());
        };

        if !self.raft.is_initialized().await.map_err(io::Error::other)? {
            let alone = BTreeMap::from([(self.disk.node_id, BasicNode::new(&self.settings.config.address))]);
            self.raft.initialize(alone).await.map_err(io::Error::other)?;
            info!(identity = raft_group.identity, "Raft group bootstrapped");
        }
        Ok(())
    }

    /// Handles a request from another controller.
    pub async fn handle_request(&self, body: &[u8]) -> Result<Vec<u8>, String> {
        let Envelope { cluster, to, call } =
            serde_json::from_slice(body).map_err(|e| format!("read a controller's request: {e}"))?;
        if cluster != self.settings.config.cluster {
            return Err(format!(
                "this controller has brokerClusterName={}, not {cluster}",
                self.settings.config.cluster
            ));
        }
        if !matches!(call, Call::Introduce) {
            self.check_recipient(to).await?;
        }

        match call {
            Call::Introduce => {
                let RaftStatus { is_leader, quorum_age, .. } = self.raft_status();
                let expects_leader = self.network.timing.lock().expects_leader(Instant::now());
                encode(&Introduction {
                    id: self.disk.node_id,
                    raft_group: self.disk.group_id().cloned(),
                    is_leader: is_leader && quorum_age < self.peer_timeout(),
                    expects_leader,
                })
            }
            Call::Append(request) => {
                let term = request.vote.leader_id.term;
                let response = self.raft.append_entries(request).await;
                if !matches!(response, Err(_) | Ok(AppendEntriesResponse::HigherVote(_))) {
                    let now = Instant::now();
                    self.network.timing.lock().on_contact(term, now, now);
                }
                encode(&response)
            }
            Call::Vote(request) => encode(&self.raft.vote(request).await),
            Call::Snapshot(request) => encode(&self.raft.install_snapshot(request).await),
            Call::Reverted => {
                self.reverted.notify_one();
                encode(&Ok::<(), ()>(()))
            }
        }
    }

    /// Checks that a request is addressed to this node and its Raft group. An empty controller joins the first group
    /// that addresses it by its id.
    async fn check_recipient(&self, to: Option<(NodeId, RaftGroupId)>) -> Result<(), String> {
        let Some((_, remote)) = to.filter(|(id, _)| *id == self.disk.node_id) else {
            return Err(format!("the request is for another node than {}", self.id()));
        };
        let own = self.disk.join(remote.clone()).await.map_err(|e| format!("store the identity: {e}"))?;
        if own == remote {
            Ok(())
        } else {
            Err(format!("this controller is in another Raft group, {}", own.identity))
        }
    }

    /// Resolves with the reason when Raft stops with a fatal error, such as a failed write.
    pub async fn failed(&self) -> String {
        let mut metrics = self.metrics.clone();
        let fatal = async {
            let ended = metrics.wait_for(|metrics| metrics.running_state.is_err()).await.ok();
            ended.and_then(|metrics| metrics.running_state.clone().err())
        };
        tokio::select! {
            fatal = fatal => fatal.map_or_else(|| "its task has ended".to_owned(), |fatal| fatal.to_string()),
            () = self.reverted.notified() => self.retire_node_id().await,
        }
    }

    /// Stops Raft and moves the database aside. A node that has lost entries may also have lost votes, so it must not
    /// vote again under the same id.
    async fn retire_node_id(&self) -> String {
        self.stop().await;
        let what = "the database has reverted to an earlier state";
        match self.disk.set_aside().await {
            Ok(copy) => {
                format!("{what} and was moved to {}; the next start joins as a new node", copy.display())
            }
            Err(e) => format!("{what} and could not be moved: {e}; empty controllerStorePath"),
        }
    }

    pub async fn stop(&self) {
        // Fails only after a panic, which has already been reported.
        let _ = self.raft.shutdown().await;
    }
}

fn hex(id: NodeId) -> String {
    format!("{id:016x}")
}

fn encode(value: &impl Serialize) -> Result<Vec<u8>, String> {
    serde_json::to_vec(value).map_err(|e| e.to_string())
}
