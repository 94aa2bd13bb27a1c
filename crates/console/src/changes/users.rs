//! Changes to users and ACLs, applied on all masters. The brokers validate the values and authorize the request.

use client::broker::TIMEOUT;
use client::{Client, RequestError, Secret, users};
use protocol::bodies::acl::{ALLOW, DENY, DISABLE, ENABLE, EntryInfo, NORMAL, SUPER, UserInfo};
use serde_json::json;

use super::owners::{HOW_TO_DELETE, USER, ensure_unmanaged};
use super::{Change, Outcome, Preview, all_masters};
use crate::context::RequestContext;
use crate::problem::{Problem, Result};

pub const ACTIONS: [&str; 8] = ["Pub", "Sub", "Get", "List", "Create", "Update", "Delete", "All"];

pub async fn put(ctx: &RequestContext) -> Result<Change> {
    let (fields, name) = (&ctx.fields, ctx.fields.required("user")?);
    ensure_unmanaged(ctx, USER, name, "set spec.type, spec.state or spec.password there")?;
    let user = UserInfo {
        username: name.to_owned(),
        password: fields.get("password").map(|_| Secret::new(fields.verbatim("password"))),
        user_type: fields.choice("type", &[NORMAL, SUPER])?.map(str::to_owned),
        user_status: fields.choice("status", &[ENABLE, DISABLE])?.map(str::to_owned),
        ..UserInfo::default()
    };
    let exists = ctx.reader().users().await?.users.iter().any(|known| known.name == name);
    if !exists {
        fields.required("password")?;
    }
    let set = [
        user.password.as_ref().map(|_| "new password"),
        user.user_type.as_deref(),
        user.user_status.as_deref(),
    ];
    let set = Vec::from_iter(set.into_iter().flatten()).join(", ");
    if set.is_empty() {
        return Err(Problem::invalid("nothing would change; give a password, a type or a status"));
    }
    let (verb, effect) = match exists {
        true => ("Change", "This takes effect immediately, also for clients that are connected."),
        false => ("Create", "A super user may do everything; others need permissions."),
    };
    let put = async move |client: Client| users::put_user(&client, &user, TIMEOUT).await;
    on_all_masters(ctx, format!("{verb} user {name} ({set})"), effect, exists, put).await
}

pub async fn delete(ctx: &RequestContext) -> Result<Change> {
    let name = ctx.fields.required("user")?.to_owned();
    ensure_unmanaged(ctx, USER, &name, HOW_TO_DELETE)?;
    let title = format!("Delete user {name}");
    let delete = async move |client: Client| users::delete_user(&client, &name, TIMEOUT).await;
    on_all_masters(ctx, title, "Clients that sign as this user are rejected from then on.", true, delete)
        .await
}

pub async fn grant(ctx: &RequestContext) -> Result<Change> {
    let (fields, name) = (&ctx.fields, ctx.fields.required("user")?);
    fields.required("actions")?;
    let entry = EntryInfo {
        resource: fields.required("resource")?.to_owned(),
        actions: fields.all("actions").into_iter().map(str::to_owned).collect(),
        source_ips: fields
            .verbatim("sources")
            .split([',', ' '])
            .filter(|source| !source.is_empty())
            .map(str::to_owned)
            .collect(),
        decision: fields.choice("decision", &[ALLOW, DENY])?.unwrap_or(ALLOW).to_owned(),
    };
    let EntryInfo { resource, actions, source_ips, decision } = &entry;
    let policy =
        json!({ "resource": resource, "actions": actions, "effect": decision, "sourceIPs": source_ips });
    ensure_unmanaged(ctx, USER, name, &format!("add this entry there:\nspec:\n  policies:\n    - {policy}"))?;
    let from = if source_ips.is_empty() { "anywhere".to_owned() } else { source_ips.join(", ") };
    let (title, denies) =
        (format!("{decision} {name} {} on {resource} from {from}", actions.join(", ")), decision == DENY);
    let acl = users::custom_acl(name, entry);
    let put = async move |client: Client| users::put_acl(&client, &acl, TIMEOUT).await;
    on_all_masters(
        ctx,
        title,
        "This replaces the user's entry for that resource, if there is one.",
        denies,
        put,
    )
    .await
}

pub async fn revoke(ctx: &RequestContext) -> Result<Change> {
    let (name, resource) =
        (ctx.fields.required("user")?.to_owned(), ctx.fields.required("resource")?.to_owned());
    ensure_unmanaged(ctx, USER, &name, &format!("remove {resource} from spec.policies there"))?;
    let title = format!("Remove the entry of {name} for {resource}");
    let delete = async move |client: Client| {
        // Rewrite the whole ACL, because a delete request would not remove an entry of the default policy.
        let Some(mut acl) = users::get_acl(&client, &name, TIMEOUT).await? else { return Ok(()) };
        acl.policies.iter_mut().for_each(|policy| policy.entries.retain(|entry| entry.resource != resource));
        acl.policies.retain(|policy| !policy.entries.is_empty());
        users::set_acl(&client, &acl, TIMEOUT).await
    };
    on_all_masters(
        ctx,
        title,
        "The user's other entries and the default policy decide from then on.",
        true,
        delete,
    )
    .await
}

async fn on_all_masters(
    ctx: &RequestContext,
    title: String,
    effect: &str,
    dangerous: bool,
    request: impl AsyncFn(Client) -> std::result::Result<(), RequestError> + 'static,
) -> Result<Change> {
    let (brokers, reader) = (all_masters(ctx).await?, ctx.reader().clone());
    let rows = brokers.iter().map(|broker| vec![broker.name.clone()]).collect();
    let preview = Preview {
        title,
        effects: vec![effect.to_owned()],
        columns: &["Broker group"],
        rows,
        dangerous,
        path: "/access".to_owned(),
    };
    preview.with_work(async move {
        let mut outcomes = Vec::new();
        for broker in &brokers {
            let response =
                broker.call_master(reader.connections(), "change access", |client| request(client)).await;
            outcomes.push(Outcome::of(&broker.name, response.map(|()| "saved")));
        }
        outcomes
    })
}
