//! The page for users and their ACLs.

use maud::{Markup, html};
use protocol::bodies::acl::{ALLOW, DENY, DISABLE, ENABLE, NORMAL, SUPER};
use serde_json::json;

use crate::changes::users::ACTIONS;
use crate::context::{Page, RequestContext};
use crate::problem::Result;
use crate::reading::users::User;
use crate::view::forms::{change, change_card, input, required, select};
use crate::view::paging::{filter, paged};
use crate::view::{Tone, badge, card, notice, table};

pub async fn show(ctx: &RequestContext) -> Result<Page> {
    let Some(all) = ctx.optional(ctx.reader().users().await) else {
        let why = "Listing them requires Gantry, or Apache RocketMQ 5.3 with access control, and the Get permission on the cluster.";
        return Ok(Page::snapshot(
            "Access",
            json!({ "users": null }),
            notice(Tone::Plain, "Users are not known here", why),
        ));
    };
    let page = paged(&ctx.fields, &all.users, |user| &user.name)?;
    let html = html! {
        p.muted { "Users and permissions apply only where the brokers enforce access control." }
        @for broker in &all.different_on { (notice(Tone::Warn, &format!("{broker} has other users or permissions than these"), "Repeat the change that it missed.")) }
        section.card { (filter(&ctx.fields, html! {})) (users(ctx, &page.rows)) (page.links) }
        (card("Permissions", permissions(ctx, &page.rows)))
        .columns {
            (change_card(ctx, "Create or change a user", "put-user", &[], html! {
                (required("Name", "user")) label { "Password" input type="password" name="password" autocomplete="new-password"; }
                (select("Type", "type", Some("Unchanged"), &[NORMAL, SUPER])) (select("Status", "status", Some("Unchanged"), &[ENABLE, DISABLE]))
                .wide { button { "Save user…" } }
            }))
            (change_card(ctx, "Set a permission", "grant", &[], html! {
                (required("User", "user")) label { "Resource" input name="resource" required placeholder="Topic:orders*"; }
                (select("Decision", "decision", None, &[ALLOW, DENY])) (input("Only from addresses", "sources", "text", ""))
                .actions.wide role="group" aria-label="Actions" {
                    @for action in ACTIONS { label.check { input type="checkbox" name="actions" value=(action); (action) } }
                }
                button { "Save permission…" }
            }))
        }
    };
    Ok(Page::snapshot(
        "Access",
        json!({ "total": page.total, "users": page.rows, "different_on": all.different_on }),
        html,
    ))
}

fn users(ctx: &RequestContext, users: &[&User]) -> Markup {
    table(
        &["User", "Type", "Status", "#Action"],
        "No users. Create one for each application.",
        html! {
            @for user in users { tr {
                td { (user.name) } td { (if user.is_super { SUPER } else { NORMAL }) }
                td { (if user.is_enabled { badge(Tone::Good, "Enabled") } else { badge(Tone::Plain, "Disabled") }) }
                td.n { (change(ctx, "delete-user", &[("user", &user.name)], html! { button { "Delete…" } })) }
            } }
        },
    )
}

fn permissions(ctx: &RequestContext, users: &[&User]) -> Markup {
    table(
        &["User", "Resource", "Decision", "Actions", "From", "#Action"],
        "These users have no entries. Super users need none.",
        html! {
            @for user in users { @for entry in &user.rights { tr {
                td { (user.name) } td.mono { (entry.resource) }
                td { (badge(if entry.decision == ALLOW { Tone::Good } else { Tone::Bad }, &entry.decision)) } td { (entry.actions.join(", ")) }
                td.wrap { @if entry.source_ips.is_empty() { "anywhere" } @else { (entry.source_ips.join(", ")) } }
                td.n { (change(ctx, "revoke", &[("user", &user.name), ("resource", &entry.resource)], html! { button { "Remove…" } })) }
            } } }
        },
    )
}
