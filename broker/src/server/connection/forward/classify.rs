//! Selects the requests that a member forwards to the master of its group.

use protocol::frame::FrameView;
use protocol::requests::{DecodeExt, PULL_SUBSCRIPTION, PullMessage};

use crate::server::broker::Broker;
use crate::server::handlers::admin::users;
use crate::server::request::classes::{self, Forward};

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
    let is_preferred = match classes::forward(frame.code()) {
        Forward::Never => return None,
        Forward::Required => return Some(MasterNeed::Required),
        Forward::IfAsked => return users::is_for_master(frame).then_some(MasterNeed::Required),
        Forward::Preferred => true,
        Forward::IfSlave => !is_master,
        Forward::IfUnreadable => !is_master && !can_serve_pull(broker, frame),
        Forward::IfEmpty => broker.store.confirmed() == 0,
    };
    is_preferred.then_some(MasterNeed::Preferred)
}

fn can_serve_pull(broker: &Broker, frame: &FrameView<'_>) -> bool {
    let Ok(pull) = PullMessage::decode(&frame.header.ext) else { return true };
    let knows_filter = pull.sys_flag & PULL_SUBSCRIPTION != 0
        || broker.clients.message_model(&pull.consumer_group).is_some();
    knows_filter && broker.live.load().slave_read
}
