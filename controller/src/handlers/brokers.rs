//! Handlers for requests from Gantry brokers. Every response carries the group's latest state, from which the broker
//! learns the outcome.

use std::sync::Arc;

use protocol::bodies::failover::{AlterSyncStateSet, HandOver, Heartbeat, Register, Sender};
use protocol::json::JsonBody;
use remoting::{Peer, Reply};
use tracing::{debug, info};

use super::{ReplyResult, check_cluster};
use crate::controller::Controller;
use crate::election;
use crate::error::ResponseError;
use crate::liveness::{Liveness, View};
use crate::state::{Applied, Command};

pub async fn register(controller: Arc<Controller>, mut request: Register) -> ReplyResult {
    check_cluster(&controller, &request.cluster)?;
    controller.check_leader()?;

    let has_lost_messages = controller
        .with_group(&request.group, |liveness, view| liveness.has_lost_messages(view.group, &request));
    // A log that ends before the confirm offset counts as an unclean shutdown, whatever the broker reports.
    request.unclean |= has_lost_messages.unwrap_or(false);

    let Register { group, member, unclean, .. } = request.clone();
    let command = Command::Register { request, at_ms: controller.now().wall_ms };
    let Applied::Registered(incarnation) = controller.node.propose(command).await? else {
        unreachable!("an accepted registration returns an incarnation");
    };

    info!(group, member, life = incarnation, doubtful = unclean, "broker registered");
    assignment_reply(&controller, &Sender { group, member, incarnation })
}

/// Handles a heartbeat. Runs on the connection's own task, so that the close of a connection is never recorded before
/// one of its heartbeats.
pub fn heartbeat(controller: &Controller, peer: &Peer, heartbeat: Heartbeat) -> ReplyResult {
    let from = heartbeat.from.clone();
    controller.brokers.lock().insert(peer.id, peer.mailbox.clone());
    with_sender(controller, &from, |liveness, view| liveness.on_heartbeat(heartbeat, peer.id, view.now))?;
    controller.wakeup.notify_one();
    assignment_reply(controller, &from)
}

/// Handles a master's request to change the sync state set.
pub async fn alter_set(controller: Arc<Controller>, request: AlterSyncStateSet) -> ReplyResult {
    let from = request.from.clone();
    let set = request.set.clone();
    let min_in_sync = with_sender(&controller, &from, |_, view| view.policy.min_in_sync)?;
    match controller.node.propose(Command::AlterSet { request, min_in_sync }).await {
        Ok(_) => info!(group = from.group, ?set, "sync state set committed"),
        Err(ResponseError::Rejected(why)) => debug!(group = from.group, "sync state set not changed: {why}"),
        Err(error) => return Err(error),
    }
    assignment_reply(&controller, &from)
}

/// Handles a master's request to transfer its role to a slave.
pub async fn hand_over(controller: Arc<Controller>, request: HandOver) -> ReplyResult {
    let from = &request.from;
    let elected =
        match with_sender(&controller, from, |liveness, view| election::hand_over(liveness, view, &request))?
        {
            Ok(elect) => controller.elect(elect).await,
            Err(why) => Err(ResponseError::NotElected(why)),
        };

    match elected {
        Ok(()) => {}
        // The outcome is unknown, and an assignment would imply that the master is unchanged.
        Err(error @ ResponseError::NotLeader(_)) => return Err(error),
        Err(why) => info!(group = from.group, "the master cannot hand over: {why}"),
    }
    assignment_reply(&controller, from)
}

/// Builds the response that gives a broker its group's master and sync state set, and renews a master's lease.
fn assignment_reply(controller: &Controller, to: &Sender) -> ReplyResult {
    let assignment = with_sender(controller, to, |liveness, view| {
        let quorum_age_ms =
            controller.node.raft_status().quorum_age.as_millis().try_into().unwrap_or(u64::MAX);
        liveness.assign(view, to, quorum_age_ms)
    });
    Ok(Reply::with_body(assignment?.encode()))
}

fn with_sender<T>(
    controller: &Controller,
    sender: &Sender,
    decide: impl FnOnce(&mut Liveness, View<'_>) -> T,
) -> Result<T, ResponseError> {
    let decided = controller.with_group(&sender.group, |liveness, view| {
        view.group.has_incarnation(sender.member, sender.incarnation).then(|| decide(liveness, view))
    });
    match decided {
        Ok(Some(decided)) => Ok(decided),
        Ok(None) | Err(ResponseError::NoGroup(_)) => Err(ResponseError::NotRegistered),
        Err(error) => Err(error),
    }
}
