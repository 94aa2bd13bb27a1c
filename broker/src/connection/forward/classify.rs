//! Selects the requests that a member forwards to the master of its group.

use protocol::codes::RequestCode;
use protocol::frame::FrameView;
use protocol::requests::{DecodeExt, PULL_SUBSCRIPTION, PullMessage};

use crate::broker::Broker;
use crate::connection::caller::is_send;
use crate::connection::router::check_on_slave;
use crate::handlers::admin::users;

/// Behaviour of a forwarded request when there is no master.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MasterNeed {
    /// The request is rejected.
    Required,
    /// This member serves the request from its own state, so that consumers keep running.
    Preferred,
}

/// Returns how much a request needs the master, or `None` if this member serves it locally.
pub(super) fn need(broker: &Broker, frame: &FrameView<'_>) -> Option<MasterNeed> {
    let is_master = broker.role.is_master();
    let is_preferred = match RequestCode(frame.header.code) {
        code if is_send(code) || check_on_slave(code).is_err() => return Some(MasterNeed::Required),
        code if access::changes_users(code) && users::is_for_master(frame) => {
            return Some(MasterNeed::Required);
        }
        RequestCode::INVOKE_BROKER_TO_RESET_OFFSET | RequestCode::CLONE_GROUP_OFFSET => {
            return Some(MasterNeed::Required);
        }
        RequestCode::UPDATE_CONSUMER_OFFSET
        | RequestCode::QUERY_CONSUMER_OFFSET
        | RequestCode::LOCK_BATCH_MQ
        | RequestCode::UNLOCK_BATCH_MQ => true,
        // A restarted member learns of consumers only from their next heartbeats.
        RequestCode::GET_CONSUMER_LIST_BY_GROUP => !is_master,
        RequestCode::PULL_MESSAGE | RequestCode::LITE_PULL_MESSAGE => {
            !is_master && !can_serve_pull(broker, frame)
        }
        // Before anything is confirmed, every queue seems empty.
        RequestCode::GET_MAX_OFFSET => broker.store.confirmed() == 0,
        _ => false,
    };
    is_preferred.then_some(MasterNeed::Preferred)
}

fn can_serve_pull(broker: &Broker, frame: &FrameView<'_>) -> bool {
    let Ok(pull) = PullMessage::decode(&frame.header.ext) else { return true };
    let knows_filter = pull.sys_flag & PULL_SUBSCRIPTION != 0
        || broker.clients.subscription(&pull.consumer_group, &pull.topic).is_some();
    knows_filter && broker.live.load().slave_read
}
