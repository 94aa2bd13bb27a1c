//! Admin requests for users and ACLs (request codes 3001 to 3010). See "Users and ACLs" in docs/internals/protocol.md.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use access::{Edit, Keyring, Principal, Privilege, StoredUser};
use protocol::bodies::acl::{self, AclInfo, ENABLE, MASTER_ONLY, NORMAL, SUPER, UserInfo};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::FrameView;
use protocol::json::JsonBody;
use remoting::Peer;
use remoting::transfers::Allowance;
use tracing::info;

use crate::base::clock::blocking;
use crate::base::error::ResponseError;
use crate::base::wake::WakeHandle;
use crate::catalog::metadata::Change;
use crate::catalog::state::Catalog;
use crate::messaging::response::{HandlerResult, LongPoll};
use crate::server::broker::Broker;
use crate::server::request::auth;

/// How long a slave waits for a change that was also sent to its master. Tools time out after 3 s or more.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(1);

/// Applies a user or ACL change. It is acknowledged with the same durability as a send.
pub fn change(broker: &Broker, peer: &Peer, frame: &FrameView<'_>) -> Result<HandlerResult, ResponseError> {
    let keys = broker.access.keys();
    if keys.is_empty() {
        return Err(ResponseError::no_permission(
            "there is no access control without an inner user; set innerUserFile",
        ));
    }

    // Authenticate in every mode, or anyone could create a super user before ACLs are enforced.
    let caller_privilege = broker.access.enforce(auth::source(broker, peer), frame)?.account.privilege;
    let edit = Edit::read(frame)?;
    if broker.access.authorizer.is_configured(&edit.name) {
        let remark = format!(
            "User:{} comes from superUserFile, innerUserFile or applicationUserFile; change it there, or in its Secret",
            edit.name
        );
        return Err(ResponseError::no_permission(remark));
    }

    if !broker.role.is_master() {
        if is_for_master(frame) {
            return Err(master_only_error());
        }
        edit.check_privilege(broker.users.get(&edit.name).as_ref(), caller_privilege)?;
        return Ok(HandlerResult::suspend(AwaitedEdit { catalog: broker.catalog.clone(), edit }));
    }

    let mutate = |changes: &mut Vec<Change>| {
        let user = match apply_edit(broker, &edit, caller_privilege, &keys) {
            Ok(user) => user,
            Err(error) => return Ok(Err(error)),
        };
        if broker.users.set(&edit.name, user.clone())? {
            broker.changed.notify_one();
        }
        changes.push(user.map_or_else(|| Change::DeleteUser { name: edit.name.clone() }, Change::PutUser));
        Ok(Ok(()))
    };

    blocking(|| broker.change(mutate)).map_err(ResponseError::failed)??;
    Ok(HandlerResult::success().defer_until(broker.metadata.ack_condition(broker)))
}

/// Returns whether the client sends this change only to masters, and so assumes that this broker is one.
pub fn is_for_master(frame: &FrameView<'_>) -> bool {
    frame.header.ext.get(MASTER_ONLY).is_some()
}

/// Handles GET_USER and LIST_USER. Passwords are returned only to super users, in every mode, and never for users from
/// credential files.
pub fn users(broker: &Broker, peer: &Peer, frame: &FrameView<'_>) -> HandlerResult {
    let identity = broker.access.identify(auth::source(broker, peer), frame);
    let is_super = identity.as_ref().is_ok_and(|identity| identity.account.privilege >= Privilege::Super);
    let keys = if is_super { broker.access.keys() } else { Keyring::default() };

    let info = |username: String| {
        if !broker.access.authorizer.is_configured(&username) {
            return broker.users.get(&username).map(|user| user.info(&keys));
        }
        let privilege = broker.access.authorizer.account(&username)?.privilege;
        let user_type = Some(if privilege == Privilege::Normal { NORMAL } else { SUPER }.to_owned());
        let user_status = Some(ENABLE.to_owned());
        Some(UserInfo { username, user_type, user_status, ..UserInfo::default() })
    };

    // Not for the inner user, as which proxies, gateways and the operator poll users.
    let audit = |found: &[UserInfo], name: &str| {
        let passwords = found.iter().filter(|user| user.password.is_some()).count();
        if let Ok(Principal { account, from, .. }) = &identity
            && account.privilege != Privilege::Inner
            && passwords > 0
        {
            let request = frame.code().name();
            let resource = acl::subject(name);
            info!(target: "audit", user = account.name, %from, request, resource, passwords, "passwords read");
        }
    };

    if RequestCode(frame.header.code) == RequestCode::GET_USER {
        let name = field(frame, "username");
        let found = info(name.clone());
        audit(found.as_slice(), &name);
        return optional_response(found);
    }

    let filter = field(frame, "filter");
    let names = names(broker).into_iter().filter(|name| name.contains(&filter));
    let found: Vec<_> = names.filter_map(info).collect();
    audit(&found, "*");
    list_response(found)
}

/// Handles GET_ACL.
pub fn acl(broker: &Broker, frame: &FrameView<'_>) -> HandlerResult {
    optional_response(acl::user_of(&field(frame, "subject")).and_then(|name| acl_of(broker, name, "")))
}

/// Handles LIST_ACL.
pub fn acls(broker: &Broker, frame: &FrameView<'_>) -> HandlerResult {
    let subject = field(frame, "subjectFilter");
    let resource = field(frame, "resourceFilter");
    let all = names(broker).into_iter().filter_map(|name| acl_of(broker, &name, &resource));
    list_response(all.filter(|acl| acl.subject.contains(&subject)).collect())
}

/// Returns the names of the stored users and of those from credential files.
fn names(broker: &Broker) -> BTreeSet<String> {
    let stored = broker.users.all().into_iter().map(|user| user.name);
    stored.chain(broker.access.authorizer.configured()).collect()
}

/// Returns those of a user's ACL entries whose resource contains `filter`.
fn acl_of(broker: &Broker, name: &str, filter: &str) -> Option<AclInfo> {
    if broker.access.authorizer.is_configured(name) {
        return broker.access.authorizer.account(name)?.acl(filter);
    }
    broker.users.get(name)?.acl(filter)
}

fn apply_edit(
    broker: &Broker,
    edit: &Edit,
    caller_privilege: Privilege,
    keys: &Keyring,
) -> Result<Option<StoredUser>, ResponseError> {
    let current = broker.users.get(&edit.name);
    edit.check_privilege(current.as_ref(), caller_privilege)?;
    let user = edit.apply(current.as_ref(), keys)?;
    user.iter().try_for_each(|user| broker.users.check_capacity(user)).map_err(ResponseError::failed)?;
    Ok(user)
}

fn field(frame: &FrameView<'_>, name: &str) -> String {
    frame.header.ext.get(name).unwrap_or_default().into_owned()
}

/// Responds with the body, or without one if nothing was found, as in Java.
fn optional_response(body: Option<impl JsonBody>) -> HandlerResult {
    body.as_ref().map_or_else(HandlerResult::success, HandlerResult::body)
}

fn list_response<T>(all: Vec<T>) -> HandlerResult
where
    Vec<T>: JsonBody,
{
    optional_response(Some(all).filter(|all| !all.is_empty()))
}

fn master_only_error() -> ResponseError {
    ResponseError::new(ResponseCode::SLAVE_NOT_AVAILABLE, "users and ACLs can only be changed on the master")
}

/// A change that a slave received and waits to see replicated. `mqadmin -c` sends it to every broker and stops at the
/// first error, so a slave must accept it although only the master applies it.
struct AwaitedEdit {
    catalog: Arc<Catalog>,
    edit: Edit,
}

impl LongPoll for AwaitedEdit {
    fn timeout(&self) -> Duration {
        REPLICATION_TIMEOUT
    }

    fn poll(&mut self, _: &Allowance) -> Option<Result<HandlerResult, ResponseError>> {
        self.edit
            .is_applied(self.catalog.users.get(&self.edit.name).as_ref(), &self.catalog.access.keys())
            .then(|| Ok(HandlerResult::success()))
    }

    fn register(&mut self, waker: WakeHandle) -> bool {
        self.catalog.users.register(waker)
    }

    fn unregister(&mut self, waker: &WakeHandle) {
        self.catalog.users.unregister(waker);
    }

    fn on_timeout(self: Box<Self>, _: &Allowance) -> Result<HandlerResult, ResponseError> {
        // If the master is unavailable, the tool would report success for a change that no broker applied.
        if self.catalog.role.is_master() || !self.catalog.role.link().state().connected {
            return Err(master_only_error());
        }
        Ok(HandlerResult::remark("nothing has changed yet: a slave replicates users from its master"))
    }
}
