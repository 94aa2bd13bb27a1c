//! The page for users and their ACLs.

use maud::{Markup, html};
use protocol::bodies::acl::{ALLOW, DENY, DISABLE, ENABLE, NORMAL, SUPER};
use serde_json::json;

use crate::changes::users::{ACTIONS, decision, user_status, user_type};
use crate::context::{Page, RequestContext};
use crate::problem::Result;
use crate::reading::users::User;
use crate::text::t;
use crate::view::forms::{change, change_card, choose, input, required};
use crate::view::paging::{filter, paged};
use crate::view::{Tone, badge, card, notice, table};

pub async fn show(ctx: &RequestContext) -> Result<Page> {
    let Some(all) = ctx.optional(ctx.reader().users().await) else {
        let why = t!(
            "Listing them requires Gantry, or Apache RocketMQ 5.3 with access control, and the Get permission on the cluster.",
            "列出用户需要 Gantry 或已启用访问控制的 Apache RocketMQ 5.3，并需要集群的 Get 权限。"
        );
        return Ok(Page::snapshot(
            t!("Access control", "访问控制"),
            json!({ "users": null }),
            notice(Tone::Plain, t!("Users cannot be listed", "无法获取用户列表"), why),
        ));
    };
    let page = paged(&ctx.fields, &all.users, |user| &user.name)?;
    let html = html! {
        p.muted { (t!("Users and permissions apply only where the brokers enforce access control.", "用户和权限仅在 Broker 启用访问控制时生效。")) }
        @for broker in &all.different_on { (notice(Tone::Warn, t!("{broker} has different users or permissions", "{broker} 上的用户或权限与此处不一致"), t!("Repeat the change that it missed.", "请重新执行该 Broker 组遗漏的变更。"))) }
        section.card { (filter(&ctx.fields, html! {})) (users(ctx, &page.rows)) (page.links) }
        (card(t!("Permissions", "权限"), permissions(ctx, &page.rows)))
        .columns {
            (change_card(ctx, t!("Create or change a user", "创建或修改用户"), "put-user", &[], html! {
                (required(t!("Name", "名称"), "user")) label { (t!("Password", "密码")) input type="password" name="password" autocomplete="new-password"; }
                (choose(t!("Type", "类型"), "type", &[("", t!("Unchanged", "不修改")), (NORMAL, user_type(false)), (SUPER, user_type(true))]))
                (choose(t!("Status", "状态"), "status", &[("", t!("Unchanged", "不修改")), (ENABLE, user_status(true)), (DISABLE, user_status(false))]))
                .wide { button { (t!("Save user…", "保存用户…")) } }
            }))
            (change_card(ctx, t!("Set a permission", "设置权限"), "grant", &[], html! {
                (required(t!("User", "用户"), "user")) label { (t!("Resource", "资源")) input name="resource" required placeholder="Topic:orders*" translate="no"; }
                (choose(t!("Decision", "决策"), "decision", &[ALLOW, DENY].map(|value| (value, decision(value)))))
                (input(t!("Source addresses", "来源地址"), "sources", "text", ""))
                .actions.wide role="group" aria-label=(t!("Actions", "操作")) {
                    @for action in ACTIONS { label.check { input type="checkbox" name="actions" value=(action); span translate="no" { (action) } } }
                }
                p.muted.wide { (t!(
                    "For MQTT clients, give a topic filter with Pub or Sub, such as {example}.",
                    "为 MQTT 客户端授权时，请填写主题过滤器并选择 Pub 或 Sub，例如 {example}。",
                    example = "Mqtt:dev/{user}/#"
                )) }
                button { (t!("Save permission…", "保存权限…")) }
            }))
        }
    };
    Ok(Page::snapshot(
        t!("Access control", "访问控制"),
        json!({ "total": page.total, "users": page.rows, "different_on": all.different_on }),
        html,
    ))
}

fn users(ctx: &RequestContext, users: &[&User]) -> Markup {
    table(
        &[t!("User", "用户"), t!("Type", "类型"), t!("Status", "状态"), t!("#Action", "管理")],
        t!("No users. Create one for each application.", "暂无用户。请为每个应用创建一个用户。"),
        html! {
            @for user in users { tr {
                td { (user.name) } td { (user_type(user.is_super)) }
                td { (badge(if user.is_enabled { Tone::Good } else { Tone::Plain }, user_status(user.is_enabled))) }
                td.n { (change(ctx, "delete-user", &[("user", &user.name)], html! { button { (t!("Delete…", "删除…")) } })) }
            } }
        },
    )
}

fn permissions(ctx: &RequestContext, users: &[&User]) -> Markup {
    table(
        &[
            t!("User", "用户"),
            t!("Resource", "资源"),
            t!("Decision", "决策"),
            t!("Actions", "操作"),
            t!("Source addresses", "来源地址"),
            t!("#Action", "管理"),
        ],
        t!(
            "These users have no ACL entries. Super users need none.",
            "这些用户没有 ACL 条目。超级用户不需要授权。"
        ),
        html! {
            @for user in users { @for entry in &user.rights { tr {
                td { (user.name) } td.mono { (entry.resource) }
                td { (badge(if entry.decision == ALLOW { Tone::Good } else { Tone::Bad }, decision(&entry.decision))) } td translate="no" { (entry.actions.join(", ")) }
                td.wrap { @if entry.source_ips.is_empty() { (t!("any address", "任意地址")) } @else { (entry.source_ips.join(", ")) } }
                td.n { (change(ctx, "revoke", &[("user", &user.name), ("resource", &entry.resource)], html! { button { (t!("Remove…", "移除…")) } })) }
            } } }
        },
    )
}
