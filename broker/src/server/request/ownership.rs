//! Authorizes a request against the resources that it reaches without naming them: the record at a physical offset,
//! the groups that share a retry topic, the parent topic of a lite group, and the reply topic. The authorizer has
//! already checked the names in the request.

use access::{Actions, Mode, Principal, Privilege, Requirement};
use protocol::bodies::topic_config::{CreateTopicList, DeleteTopicList};
use protocol::codes::RequestCode;
use protocol::frame::FrameView;
use protocol::json::JsonBody;
use protocol::message::{self, Decoded, Record, read_offset_msg_id};
use protocol::names::{PENDING_TOPICS, REPLY_SUFFIX, dlq_topic};
use protocol::pop::possible_origins;
use protocol::requests::{
    ConsumeDirectly, DecideTransaction, DecodeExt, EndTransaction, GetMessageState, ResendDeadLetter,
    ResumeCheckHalfMessage, SendMessageBack, ViewMessage, physical_offset,
};

use super::auth;
use crate::base::caller::is_reply;
use crate::base::clock::blocking;
use crate::base::error::ResponseError;
use crate::messaging::pop::revive;
use crate::messaging::reads::{by_offset, retry_owner};
use crate::messaging::response::HandlerResult;
use crate::messaging::schedule::pending;
use crate::server::request::Request;

/// Serves a request that the authorizer has admitted, unless the caller may not access a resource that it implies.
/// Writes the audit log line.
#[cold]
pub fn serve(
    request: Request<'_>,
    handle: impl FnOnce() -> Result<HandlerResult, ResponseError>,
) -> Result<HandlerResult, ResponseError> {
    let Request { broker, peer, frame, .. } = request;
    let code = RequestCode(frame.header.code);
    let from = auth::source(broker, peer);

    let is_slave_request = matches!(
        code,
        RequestCode::EXCHANGE_BROKER_HA_INFO
            | RequestCode::GET_ALL_CONSUMER_OFFSET
            | RequestCode::GET_BROKER_RUNTIME_INFO
    );
    if is_slave_request && auth::is_inner(broker, peer, frame) {
        broker.callers.trust_slave(peer.socket_ip);
    }
    let is_heartbeat = matches!(code, RequestCode::HEART_BEAT | RequestCode::PROXIED_CLIENTS);
    if is_heartbeat && let Ok(identity) = broker.access.identify(from, frame) {
        broker.callers.heartbeats.lock().insert(peer.id, (identity.account.name.clone(), identity.from));
    }

    let audit = broker.access.audit(from, frame);
    let response = request.authorize().and_then(|()| handle());

    // A request that waits for the disk or the archive is served again.
    let is_pending = response.as_ref().is_err_and(|error| error.pending.is_some());
    if let Some(audit) = audit.filter(|_| !is_pending) {
        audit.finish(match &response {
            Err(error) => error.code.name(),
            Ok(_) if access::changes_users(code) && !broker.role.is_master() => "LEFT_TO_MASTER",
            Ok(_) => "SUCCESS",
        });
    }
    response
}

/// Tells a handler what to leave out of a list. It records no denials.
pub struct Permissions<'a> {
    request: Request<'a>,
    /// `None` if everything is allowed.
    caller: Option<Principal>,
}

impl Permissions<'_> {
    /// Returns whether the caller has a permission.
    pub fn allow(&self, need: Requirement<'_>) -> bool {
        self.caller.as_ref().is_none_or(|caller| self.request.permits(caller, need))
    }

    /// Returns whether a topic may hold records that the caller may read.
    pub fn may_search(&self, topic: &str) -> bool {
        let read = Actions::SUB | Actions::GET;
        self.allow(Requirement::topic(topic, read))
            || possible_origins(topic).any(|(group, _)| self.allow(Requirement::group(group, read)))
    }

    /// Returns whether VIEW_MESSAGE_BY_ID would return a record to the caller.
    pub fn may_read(&self, record: &Record<'_>) -> bool {
        let is_orphan =
            || self.request.broker.store.is_dropped(real_topic(record), record.physical_offset as u64);
        let needs = || record_requirements(record, Actions::SUB | Actions::GET);
        self.caller.is_none() || (!is_orphan() && needs().into_iter().all(|need| self.allow(need)))
    }
}

impl<'a> Request<'a> {
    /// Returns the caller's permissions.
    ///
    /// # Errors
    /// The caller is unknown.
    pub fn permissions(&self) -> Result<Permissions<'a>, ResponseError> {
        let caller = if self.is_enforced() { self.restricted_caller()? } else { None };
        Ok(Permissions { request: *self, caller })
    }

    /// Checks the permissions that depend on the broker's state. Call it only while access control is on.
    ///
    /// # Errors
    /// A permission is missing and enforced, or the addressed record does not exist.
    pub fn authorize(&self) -> Result<(), ResponseError> {
        let Request { broker, frame, .. } = self;
        let field = |name| frame.header.ext.get(name).unwrap_or_default();
        match self.code() {
            code if is_reply(code) => self.require([Requirement::topic(
                &format!("{}{REPLY_SUFFIX}", broker.config.cluster),
                Actions::PUB,
            )]),
            RequestCode::GET_LITE_GROUP_INFO => {
                let group = broker.groups.get(&field("group"));
                let parent = group.as_ref().and_then(|group| group.lite_parent());
                self.require(parent.map(|parent| Requirement::topic(parent, Actions::SUB | Actions::GET)))
            }
            RequestCode::DELETE_TOPIC_IN_BROKER => {
                self.require(self.sharing_groups(&field("topic"), Actions::DELETE))
            }
            RequestCode::DELETE_TOPIC_IN_BROKER_LIST => {
                let topics = DeleteTopicList::decode(frame.body)?.topic_list;
                self.require(topics.iter().flat_map(|topic| self.sharing_groups(topic, Actions::DELETE)))
            }
            RequestCode::RECALL_MESSAGE => self.require(self.sharing_groups(&field("topic"), Actions::SUB)),
            RequestCode::UPDATE_AND_CREATE_TOPIC => {
                self.require(self.sharing_groups(&field("topic"), Actions::CREATE))
            }
            RequestCode::UPDATE_AND_CREATE_TOPIC_LIST => {
                let topics = CreateTopicList::decode(frame.body)?.topic_config_list;
                self.require(
                    topics.iter().flat_map(|topic| self.sharing_groups(&topic.topic_name, Actions::CREATE)),
                )
            }
            _ => addressed_offset(frame)
                .map_or(Ok(()), |(offset, actions)| self.authorize_record(offset, actions)),
        }
    }

    /// Returns whether a read of `topic` must leave out the POP retries of other groups. That includes reads of the
    /// inner user, because a gateway has checked only the name for its client.
    pub fn hides_pop_retries(&self, topic: &str) -> bool {
        let reads_all = |caller: Principal| {
            caller.account.privilege != Privilege::Inner
                && possible_origins(topic).all(|(group, _)| {
                    self.permits(&caller, Requirement::group(group, Actions::SUB | Actions::GET))
                })
        };
        retry_owner::is_ambiguous(topic) && self.is_enforced() && !self.caller().is_ok_and(reads_all)
    }

    /// Returns whether a query may include a group's retries. Readers of its dead letters look for resent copies there.
    pub fn may_query_retries(&self, group: &str) -> bool {
        let read = Actions::SUB | Actions::GET;
        !self.is_enforced()
            || self.caller().is_ok_and(|caller| {
                self.permits(&caller, Requirement::group(group, read))
                    || self.permits(&caller, Requirement::topic(&dlq_topic(group), read))
            })
    }

    /// Returns whether the caller could copy the whole log anyway.
    pub fn may_be_slave(&self) -> bool {
        !self.is_enforced() || auth::is_inner(self.broker, self.peer, self.frame)
    }

    fn authorize_record(&self, offset: i64, actions: Actions) -> Result<(), ResponseError> {
        let store = &self.broker.store;
        let ext = &self.frame.header.ext;
        let code = self.code();
        let Some(caller) = self.restricted_caller()? else { return Ok(()) };
        let require = |need| self.require_of(&caller, need);

        // Only half messages whose producer group is their topic are found by id.
        if code == RequestCode::END_TRANSACTION && offset == EndTransaction::BY_ID {
            return self.require_of(
                &caller,
                Requirement::topic(&EndTransaction::decode(ext)?.producer_group, actions),
            );
        }

        // A producer names the offset at which its half message was first stored, which retention may have deleted.
        let offset = match u64::try_from(offset) {
            Ok(physical) if code == RequestCode::END_TRANSACTION && physical < store.begin() => {
                blocking(|| self.broker.transactions.locate(self.broker, physical))? as i64
            }
            _ => offset,
        };

        // A missing record is rejected here: by the time the handler runs, one may have been appended at this offset.
        let missing = || self.if_enforced(by_offset::missing(offset));
        // Commits stay on their connection, because their order is the order of the messages.
        let wait = self.may_block || code == RequestCode::END_TRANSACTION;
        let bytes = match by_offset::message(self.broker, offset, wait) {
            Ok(bytes) => bytes,
            Err(error) if error.pending.is_some() => return Err(error),
            Err(_) => return missing(),
        };
        let Decoded::Record(record) = message::decode(&bytes, bytes.len()) else { return missing() };

        if code == RequestCode::CONSUMER_SEND_MSG_BACK {
            return require(Requirement::delivered(record.topic, &ext.get("group").unwrap_or_default()));
        }

        // A pending record outlives its topic, whose name may have a new owner. Ending its transaction reveals nothing.
        if code != RequestCode::END_TRANSACTION && store.is_dropped(real_topic(&record), offset as u64) {
            return missing();
        }

        record_requirements(&record, actions).into_iter().try_for_each(require)
    }

    /// Returns a requirement for each group whose POP retries an existing topic may hold.
    fn sharing_groups<'n>(&self, topic: &'n str, actions: Actions) -> impl Iterator<Item = Requirement<'n>> {
        let owners = self.broker.topics.get(topic).map(|_| revive::owners(self.broker, topic));
        owners.into_iter().flatten().map(move |(group, _)| Requirement::group(group, actions))
    }

    fn require<'n>(&self, needs: impl IntoIterator<Item = Requirement<'n>>) -> Result<(), ResponseError> {
        let Some(caller) = self.restricted_caller()? else { return Ok(()) };
        needs.into_iter().try_for_each(|need| self.require_of(&caller, need))
    }

    fn require_of(&self, caller: &Principal, need: Requirement<'_>) -> Result<(), ResponseError> {
        let access = &self.broker.access;
        match access.authorizer.authorize(&caller.account, &need, caller.from) {
            Err(denied) if access.on_denied(&denied, caller.from, self.code().name()) => Err(denied.into()),
            _ => Ok(()),
        }
    }

    /// Checks a permission without recording a denial.
    fn permits(&self, caller: &Principal, need: Requirement<'_>) -> bool {
        self.broker.access.authorizer.authorize(&caller.account, &need, caller.from).is_ok()
    }

    /// Returns the caller, or `None` if there is nothing to check: for a super user, or an unknown one in report mode.
    fn restricted_caller(&self) -> Result<Option<Principal>, ResponseError> {
        match self.caller() {
            Ok(caller) => Ok((caller.account.privilege < Privilege::Super).then_some(caller)),
            Err(error) => self.if_enforced(error).map(|()| None),
        }
    }

    fn caller(&self) -> Result<Principal, ResponseError> {
        Ok(self.broker.access.identify(auth::source(self.broker, self.peer), self.frame)?)
    }

    fn if_enforced(&self, error: ResponseError) -> Result<(), ResponseError> {
        if self.is_enforced() { Err(error) } else { Ok(()) }
    }

    fn is_enforced(&self) -> bool {
        self.broker.access.authorizer.mode() == Mode::Enforce
    }

    fn code(&self) -> RequestCode {
        RequestCode(self.frame.header.code)
    }
}

/// Returns the permissions that `actions` on a stored record need.
fn record_requirements<'r>(record: &Record<'r>, actions: Actions) -> Vec<Requirement<'r>> {
    let record = Record { topic: real_topic(record), ..*record };
    if !retry_owner::is_ambiguous_pop_retry(&record) {
        return vec![Requirement::topic(record.topic, actions)];
    }

    let owners = possible_origins(record.topic)
        .filter(|(group, _)| retry_owner::popped_topic(&record, group).is_some());
    owners.map(|(group, _)| Requirement::group(group, actions)).collect()
}

/// Returns the physical offset that a request addresses and the actions it needs. Must decode exactly as the handler
/// does, which rejects malformed requests.
fn addressed_offset(frame: &FrameView<'_>) -> Option<(i64, Actions)> {
    let ext = &frame.header.ext;
    let read = Actions::SUB | Actions::GET;
    Some(match RequestCode(frame.header.code) {
        RequestCode::VIEW_MESSAGE_BY_ID => (ViewMessage::decode(ext).ok()?.offset, read),
        RequestCode::GET_MESSAGE_STATE => (GetMessageState::decode(ext).ok()?.offset, read),
        RequestCode::RESEND_MESSAGE => (ResendDeadLetter::decode(ext).ok()?.offset, read),
        RequestCode::CONSUME_MESSAGE_DIRECTLY => {
            (read_offset_msg_id(&ConsumeDirectly::decode(ext).ok()?.msg_id)?.1, read)
        }
        RequestCode::CONSUMER_SEND_MSG_BACK => (SendMessageBack::decode(ext).ok()?.offset, Actions::SUB),
        RequestCode::END_TRANSACTION => (EndTransaction::decode(ext).ok()?.commit_log_offset, Actions::PUB),
        RequestCode::RESUME_CHECK_HALF_MESSAGE => {
            (ResumeCheckHalfMessage::decode(ext).ok()?.physical_offset()?, Actions::UPDATE)
        }
        RequestCode::DECIDE_TRANSACTION => {
            (physical_offset(&DecideTransaction::decode(ext).ok()?.msg_id)?, Actions::UPDATE)
        }
        _ => return None,
    })
}

/// Returns the topic to authorize against. `REAL_TOPIC` is trusted only in the topics where the broker sets it;
/// elsewhere a producer could have forged it.
fn real_topic<'r>(record: &Record<'r>) -> &'r str {
    let is_pending = PENDING_TOPICS.contains(&record.topic);
    pending::target(record).filter(|_| is_pending).map_or(record.topic, |(topic, _)| topic)
}
