//! User and ACL requests to one Gantry or Java broker. The caller must send a change to every master.

use std::time::Duration;

use protocol::bodies::acl::{
    AclInfo, CUSTOM, EntryInfo, MASTER_ONLY, PolicyInfo, REPLACE, UserInfo, subject,
};
use protocol::codes::RequestCode;
use protocol::json::JsonBody;
use protocol::requests::Fields;
use remoting::Client;

use crate::error::{Call, RequestError};

/// Creates a user. Fails if the name is taken.
pub async fn create_user(client: &Client, user: &UserInfo, timeout: Duration) -> Result<(), RequestError> {
    let call = Call { client, code: RequestCode::CREATE_USER, timeout };
    change(call, &[("username", &user.username)], &user.encode()).await
}

/// Updates the fields of an existing user that are set in `user`.
pub async fn update_user(client: &Client, user: &UserInfo, timeout: Duration) -> Result<(), RequestError> {
    let call = Call { client, code: RequestCode::UPDATE_USER, timeout };
    change(call, &[("username", &user.username)], &user.encode()).await
}

/// Creates or changes a user.
pub async fn put_user(client: &Client, user: &UserInfo, timeout: Duration) -> Result<(), RequestError> {
    match get_user(client, &user.username, timeout).await? {
        Some(_) => update_user(client, user, timeout).await,
        None => create_user(client, user, timeout).await,
    }
}

/// Deletes a user and its ACL. Also succeeds if the user does not exist.
pub async fn delete_user(client: &Client, name: &str, timeout: Duration) -> Result<(), RequestError> {
    change(Call { client, code: RequestCode::DELETE_USER, timeout }, &[("username", name)], &[]).await
}

/// Returns a user. Gantry returns passwords to super users only.
pub async fn get_user(
    client: &Client,
    name: &str,
    timeout: Duration,
) -> Result<Option<UserInfo>, RequestError> {
    read(Call { client, code: RequestCode::GET_USER, timeout }, &[("username", name)]).await
}

/// Returns all users. Those from a Gantry broker's files have no password here.
pub async fn list_users(client: &Client, timeout: Duration) -> Result<Vec<UserInfo>, RequestError> {
    let call = Call { client, code: RequestCode::LIST_USER, timeout };
    read(call, &[]).await.map(Option::unwrap_or_default)
}

/// Adds entries to a user's ACL. Each replaces the existing entry for its resource.
pub async fn put_acl(client: &Client, acl: &AclInfo, timeout: Duration) -> Result<(), RequestError> {
    let call = Call { client, code: RequestCode::UPDATE_ACL, timeout };
    change(call, &[("subject", &acl.subject)], &acl.encode()).await
}

/// Replaces a user's ACL with these entries. This is atomic on Gantry brokers.
pub async fn set_acl(client: &Client, acl: &AclInfo, timeout: Duration) -> Result<(), RequestError> {
    let (call, subject) = (|code| Call { client, code, timeout }, ("subject", acl.subject.as_str()));
    let wanted = keys(acl);
    if !wanted.is_empty() {
        change(call(RequestCode::UPDATE_ACL), &[subject, (REPLACE, "true")], &acl.encode()).await?;
    }
    let Some(left) = read(call(RequestCode::GET_ACL), &[subject]).await? else { return Ok(()) };
    if wanted.is_empty() {
        return change(call(RequestCode::DELETE_ACL), &[subject], &[]).await;
    }
    // Java brokers only add entries, so delete the rest. Brokers normalize the spelling, so ignore case.
    for (policy, resource) in keys(&left) {
        if !wanted
            .iter()
            .any(|(p, r)| p.eq_ignore_ascii_case(policy) && r.trim().eq_ignore_ascii_case(resource))
        {
            let fields = [subject, ("policyType", policy), ("resource", resource)];
            change(call(RequestCode::DELETE_ACL), &fields, &[]).await?;
        }
    }
    Ok(())
}

/// Removes a user's entries for a resource from all of its policies. Returns whether there were any.
pub async fn revoke(
    client: &Client,
    name: &str,
    resource: &str,
    timeout: Duration,
) -> Result<bool, RequestError> {
    let Some(mut acl) = get_acl(client, name, timeout).await? else { return Ok(false) };
    if keys(&acl).iter().all(|(_, other)| *other != resource) {
        return Ok(false);
    }

    // Rewrite the whole ACL, because a delete request would not remove an entry of the default policy.
    acl.policies.iter_mut().for_each(|policy| policy.entries.retain(|entry| entry.resource != resource));
    acl.policies.retain(|policy| !policy.entries.is_empty());
    set_acl(client, &acl, timeout).await.map(|()| true)
}

/// Returns a user's ACL, if it has one.
pub async fn get_acl(
    client: &Client,
    name: &str,
    timeout: Duration,
) -> Result<Option<AclInfo>, RequestError> {
    read(Call { client, code: RequestCode::GET_ACL, timeout }, &[("subject", &subject(name))]).await
}

/// Returns the ACLs of all users.
pub async fn list_acls(client: &Client, timeout: Duration) -> Result<Vec<AclInfo>, RequestError> {
    let call = Call { client, code: RequestCode::LIST_ACL, timeout };
    read(call, &[]).await.map(Option::unwrap_or_default)
}

/// Returns a Gantry master's users as it stores them, for its slaves.
pub async fn sealed_users<T: JsonBody>(
    client: &Client,
    timeout: Duration,
) -> Result<Option<T>, RequestError> {
    read(Call { client, code: RequestCode::GET_SEALED_USERS, timeout }, &[]).await
}

/// Builds a user's ACL with one entry in the custom policy, for [`put_acl`].
pub fn custom_acl(name: &str, entry: EntryInfo) -> AclInfo {
    let policies = vec![PolicyInfo { policy_type: Some(CUSTOM.to_owned()), entries: vec![entry] }];
    AclInfo { subject: subject(name), policies }
}

fn keys(acl: &AclInfo) -> Vec<(&str, &str)> {
    let mut keys = Vec::new();
    for PolicyInfo { entries, policy_type } in &acl.policies {
        keys.extend(entries.iter().map(|entry| (policy_type.as_deref().unwrap_or(CUSTOM), &*entry.resource)));
    }
    keys
}

async fn change(call: Call<'_>, fields: &[(&str, &str)], body: &[u8]) -> Result<(), RequestError> {
    call.send_checked(&Fields(&[fields, &[(MASTER_ONLY, "true")]].concat()), body).await.map(drop)
}

async fn read<T: JsonBody>(call: Call<'_>, fields: &[(&str, &str)]) -> Result<Option<T>, RequestError> {
    let body = call.send_checked(&Fields(fields), &[]).await?.body;
    // The decoder's error message could contain a password.
    let decode = || T::decode(&body).map_err(|_| call.unreadable("the body is not a valid user or ACL"));
    (!body.is_empty()).then(decode).transpose()
}

/// Returns whether an update changes a user.
/// A password always counts as a change, because brokers may hide the current one.
pub fn changes_user(update: &UserInfo, before: &UserInfo) -> bool {
    update.password.is_some()
        || (update.user_type.is_some() && update.user_type != before.user_type)
        || (update.user_status.is_some() && update.user_status != before.user_status)
}
