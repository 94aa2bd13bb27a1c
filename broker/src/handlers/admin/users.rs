//! Admin requests for users and ACLs (request codes 3001 to 3010). See "Users and ACLs" in docs/protocol.md.

use std::time::Duration;

use access::{Edit, Keyring, Rank, StoredUser};
use protocol::bodies::acl::{self, ENABLE, MASTER_ONLY, SUPER, UserInfo};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::FrameView;
use protocol::json::JsonBody;
use remoting::{Peer, Reply};

use crate::admission;
use crate::broker::Broker;
use crate::clock::blocking;
use crate::metadata::Change;
use crate::owed::{Answer, Held, Ticket, Waits};
use crate::refusal::Refusal;

/// How long a slave waits for a change that was also sent to its master. Tools time out after 3 s or more.
const PATIENCE: Duration = Duration::from_secs(1);

/// Applies a user or ACL change. It is acknowledged with the same durability as a send.
pub fn change(broker: &Broker, peer: &Peer, frame: &FrameView<'_>) -> Result<Answer, Refusal> {
    let keys = broker.access.keys();
    if keys.is_empty() {
        return Err(Refusal::no_permission(
            "there is no access control without an inner user; set innerUserFile",
        ));
    }
    // Authenticate in every mode, or anyone could create a super user before ACLs are enforced.
    let by = broker.access.insist(admission::source(broker, peer), frame)?.account.rank;
    let edit = Edit::read(frame)?;
    if broker.access.gate.configured().contains(&edit.name) {
        let remark = format!("User:{} comes from superUserFile or innerUserFile; change it there", edit.name);
        return Err(Refusal::no_permission(remark));
    }
    if !broker.terms.leads() {
        if is_for_master(frame) {
            return Err(only_masters());
        }
        edit.check_rank(broker.users.get(&edit.name).as_ref(), by)?;
        return Ok(Answer::When(Held::Other(Box::new(Awaited(edit)))));
    }
    let make = |changes: &mut Vec<Change>| {
        let user = match decide(broker, &edit, by, &keys) {
            Ok(user) => user,
            Err(refusal) => return Ok(Err(refusal)),
        };
        if broker.users.set(&edit.name, user.clone())? {
            broker.changed.notify_one();
        }
        changes.push(user.map_or_else(|| Change::DeleteUser { name: edit.name.clone() }, Change::PutUser));
        Ok(Ok(()))
    };
    blocking(|| broker.metadata.change(broker, make)).map_err(Refusal::failed)??;
    Ok(Answer::done().once(broker.metadata.promise(broker)))
}

/// Returns whether the client sends this change only to masters, and so assumes that this broker is one.
pub fn is_for_master(frame: &FrameView<'_>) -> bool {
    frame.header.ext.get(MASTER_ONLY).is_some()
}

/// Handles GET_USER and LIST_USER. Passwords are returned only to super users, in every mode, and never for users from
/// credential files.
pub fn users(broker: &Broker, peer: &Peer, frame: &FrameView<'_>) -> Answer {
    let who = broker.access.identify(admission::source(broker, peer), frame);
    let is_super = who.is_ok_and(|who| who.account.rank >= Rank::Super);
    let keys = if is_super { broker.access.keys() } else { Keyring::default() };
    let configured = broker.access.gate.configured();
    let info = |username: String| {
        if !configured.contains(&username) {
            return broker.users.get(&username).map(|user| user.info(&keys));
        }
        let (user_type, user_status) = (Some(SUPER.to_owned()), Some(ENABLE.to_owned()));
        Some(UserInfo { username, user_type, user_status, ..UserInfo::default() })
    };
    if RequestCode(frame.header.code) == RequestCode::GET_USER {
        return found(info(field(frame, "username")));
    }
    let filter = field(frame, "filter");
    let names = broker.users.all().into_iter().map(|user| user.name).chain(configured.clone());
    let names: std::collections::BTreeSet<_> = names.filter(|name| name.contains(&filter)).collect();
    listed(names.into_iter().filter_map(info).collect())
}

/// Handles GET_ACL.
pub fn acl(broker: &Broker, frame: &FrameView<'_>) -> Answer {
    found(acl::user_of(&field(frame, "subject")).and_then(|name| broker.users.get(name)?.acl("")))
}

/// Handles LIST_ACL.
pub fn acls(broker: &Broker, frame: &FrameView<'_>) -> Answer {
    let (subject, resource) = (field(frame, "subjectFilter"), field(frame, "resourceFilter"));
    let all = broker.users.all().into_iter().filter_map(|user| user.acl(&resource));
    listed(all.filter(|acl| acl.subject.contains(&subject)).collect())
}

fn decide(broker: &Broker, edit: &Edit, by: Rank, keys: &Keyring) -> Result<Option<StoredUser>, Refusal> {
    let current = broker.users.get(&edit.name);
    edit.check_rank(current.as_ref(), by)?;
    let user = edit.apply(current.as_ref(), keys)?;
    user.iter().try_for_each(|user| broker.users.check_room(user)).map_err(Refusal::failed)?;
    Ok(user)
}

fn field(frame: &FrameView<'_>, name: &str) -> String {
    frame.header.ext.get(name).unwrap_or_default().into_owned()
}

/// Responds with the body, or without one if nothing was found, as in Java.
fn found(body: Option<impl JsonBody>) -> Answer {
    body.as_ref().map_or_else(Answer::done, Answer::body)
}

fn listed<T>(all: Vec<T>) -> Answer
where
    Vec<T>: JsonBody,
{
    found(Some(all).filter(|all| !all.is_empty()))
}

fn only_masters() -> Refusal {
    Refusal::new(ResponseCode::SLAVE_NOT_AVAILABLE, "users and rights are changed by the master; ask it")
}

/// A change that a slave received and waits to see replicated. `mqadmin -c` sends it to every broker and stops at the
/// first error, so a slave must accept it although only the master applies it.
struct Awaited(Edit);

impl Waits for Awaited {
    fn patience(&self) -> Duration {
        PATIENCE
    }

    fn look(&mut self, broker: &Broker) -> Option<Result<Answer, Refusal>> {
        self.0
            .is_done(broker.users.get(&self.0.name).as_ref(), &broker.access.keys())
            .then(|| Ok(Answer::done()))
    }

    fn park(&mut self, broker: &Broker, ticket: Ticket) -> bool {
        broker.users.park(ticket)
    }

    fn unpark(&mut self, broker: &Broker, ticket: &Ticket) {
        broker.users.unpark(ticket);
    }

    fn give_up(self: Box<Self>, broker: &Broker) -> Result<Answer, Refusal> {
        // If the master is unavailable, the tool would report success for a change that no broker applied.
        if broker.terms.leads() || !broker.terms.link().state().connected {
            return Err(only_masters());
        }
        let mut reply = Reply::default();
        reply.remark = Some("nothing has changed yet: a slave has its users from its master".to_owned());
        Ok(Answer::Now(reply))
    }
}
