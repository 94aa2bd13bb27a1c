//! Changes to users and ACLs, applied on all masters. The brokers validate the values and authorize the request.

use client::broker::TIMEOUT;
use client::{Client, RequestError, Secret, users};
use protocol::bodies::acl::{ALLOW, DENY, DISABLE, ENABLE, EntryInfo, NORMAL, SUPER, UserInfo};
use serde_json::json;

use super::owners::{USER, ensure_unmanaged, how_to_delete};
use super::{Change, Outcome, Preview, all_masters};
use crate::context::RequestContext;
use crate::problem::{Problem, Result};
use crate::text::{Text, t};

pub const ACTIONS: [&str; 8] = ["Pub", "Sub", "Get", "List", "Create", "Update", "Delete", "All"];

pub fn user_type(is_super: bool) -> Text {
    if is_super { t!("Super", "超级用户") } else { t!("Normal", "普通用户") }
}

pub fn user_status(is_enabled: bool) -> Text {
    if is_enabled { t!("Enabled", "启用") } else { t!("Disabled", "禁用") }
}

/// Returns the label of an ACL entry's decision.
pub fn decision(value: &str) -> Text {
    match value {
        ALLOW => t!("Allow", "允许"),
        DENY => t!("Deny", "拒绝"),
        other => Text::verbatim(other),
    }
}

pub async fn put(ctx: &RequestContext) -> Result<Change> {
    let (fields, name) = (&ctx.fields, ctx.fields.required("user")?);
    ensure_unmanaged(
        ctx,
        USER,
        name,
        t!(
            "set spec.type, spec.state or spec.password there",
            "请在其中设置 spec.type、spec.state 或 spec.password"
        ),
    )?;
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
        user.password.as_ref().map(|_| t!("new password", "新密码")),
        user.user_type.as_ref().map(|kind| user_type(kind == SUPER)),
        user.user_status.as_ref().map(|status| user_status(status == ENABLE)),
    ];
    let set = Text::join(set.into_iter().flatten(), t!(", ", "，"));
    if set.is_empty() {
        return Err(Problem::invalid(t!(
            "nothing would change; give a password, a type or a status",
            "没有任何修改；请填写密码、类型或状态"
        )));
    }
    let (title, effect) = if exists {
        (
            t!("Change user {name} ({set})", "修改用户 {name}（{set}）"),
            t!(
                "This takes effect immediately, also for clients that are connected.",
                "立即生效，对已连接的客户端同样有效。"
            ),
        )
    } else {
        (
            t!("Create user {name} ({set})", "创建用户 {name}（{set}）"),
            t!(
                "A super user may do everything; others need permissions.",
                "超级用户拥有全部权限，普通用户需要授权。"
            ),
        )
    };
    let put = async move |client: Client| {
        let before = users::get_user(&client, &user.username, TIMEOUT).await?;
        let is_change = before.is_none_or(|before| client::users::changes_user(&user, &before));
        users::put_user(&client, &user, TIMEOUT).await.map(|()| is_change)
    };
    on_all_masters(ctx, title, effect, exists, put).await
}

pub async fn delete(ctx: &RequestContext) -> Result<Change> {
    let name = ctx.fields.required("user")?.to_owned();
    ensure_unmanaged(ctx, USER, &name, how_to_delete())?;
    let title = t!("Delete user {name}", "删除用户 {name}");
    let delete = async move |client: Client| {
        // Brokers also confirm the deletion of a user that they do not have.
        let is_missing = matches!(users::get_user(&client, &name, TIMEOUT).await, Ok(None));
        users::delete_user(&client, &name, TIMEOUT).await.map(|()| !is_missing)
    };
    on_all_masters(
        ctx,
        title,
        t!(
            "Clients that authenticate as this user are rejected from then on.",
            "此后，使用该用户的客户端将被拒绝。"
        ),
        true,
        delete,
    )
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
    ensure_unmanaged(
        ctx,
        USER,
        name,
        t!(
            "add this entry there:\n{yaml}",
            "请在其中添加以下条目：\n{yaml}",
            yaml = format!("spec:\n  policies:\n    - {policy}")
        ),
    )?;
    let from = if source_ips.is_empty() {
        t!("any address", "任意地址")
    } else {
        Text::verbatim(source_ips.join(", "))
    };
    let (title, denies) = (
        t!(
            "{decision} {name} {actions} on {resource} from {from}",
            "{decision} {name} 对 {resource} 执行 {actions}（来源：{from}）",
            decision = self::decision(decision),
            actions = actions.join(", ")
        ),
        decision == DENY,
    );
    let acl = users::custom_acl(name, entry);
    let name = name.to_owned();
    let put = async move |client: Client| {
        // Brokers normalize an entry, so it cannot be compared with the request.
        let before = users::get_acl(&client, &name, TIMEOUT).await.ok();
        users::put_acl(&client, &acl, TIMEOUT).await?;
        Ok::<_, RequestError>(
            before.is_none() || before != users::get_acl(&client, &name, TIMEOUT).await.ok(),
        )
    };
    on_all_masters(
        ctx,
        title,
        t!(
            "This replaces the user's entry for that resource, if there is one.",
            "如果该用户已有此资源的 ACL 条目，原条目将被替换。"
        ),
        denies,
        put,
    )
    .await
}

pub async fn revoke(ctx: &RequestContext) -> Result<Change> {
    let (name, resource) =
        (ctx.fields.required("user")?.to_owned(), ctx.fields.required("resource")?.to_owned());
    ensure_unmanaged(
        ctx,
        USER,
        &name,
        t!("remove {resource} from spec.policies there", "请从其 spec.policies 中移除 {resource}"),
    )?;
    let title = t!("Remove the ACL entry of {name} for {resource}", "移除 {name} 对 {resource} 的 ACL 条目");
    let delete = async move |client: Client| users::revoke(&client, &name, &resource, TIMEOUT).await;
    on_all_masters(
        ctx,
        title,
        t!(
            "The user's other entries and the default policy decide from then on.",
            "此后由该用户的其他条目和默认策略决定权限。"
        ),
        true,
        delete,
    )
    .await
}

/// Previews a request to every master. The request returns false if it found nothing to change.
async fn on_all_masters(
    ctx: &RequestContext,
    title: Text,
    effect: Text,
    dangerous: bool,
    request: impl AsyncFn(Client) -> std::result::Result<bool, RequestError> + 'static,
) -> Result<Change> {
    let (brokers, reader) = (all_masters(ctx).await?, ctx.reader().clone());
    let rows = brokers.iter().map(|broker| vec![Text::verbatim(&broker.name)]).collect();
    let preview = Preview {
        title,
        effects: vec![effect],
        columns: vec![t!("Broker group", "Broker 组")],
        rows,
        dangerous,
        path: "/access".to_owned(),
    };
    preview.with_work(async move {
        let describe = |has_changed| {
            if has_changed { t!("saved", "已保存") } else { t!("nothing to change", "无需修改") }
        };
        let mut outcomes = Vec::new();
        for broker in &brokers {
            let response =
                broker.call_master(reader.connections(), "change access", |client| request(client)).await;
            outcomes.push(Outcome::of(Text::verbatim(&broker.name), response.map(describe)));
        }
        outcomes
    })
}
