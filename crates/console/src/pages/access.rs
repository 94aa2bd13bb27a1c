//! The page for users and their ACLs.

use maud::{Markup, html};
use protocol::bodies::acl::{ALLOW, DENY, DISABLE, ENABLE, NORMAL, SUPER};
use serde_json::json;

use crate::changes::users::ACTIONS;
use crate::problem::Result;
use crate::reading::users::User;
use crate::view::forms::{change, change_card, input, required, select};
use crate::view::paging::{filter, paged};
use crate::view::{Tone, badge, card, notice, table};
use crate::visit::{Page, Visit};

pub async fn show(visit: &Visit) -> Result<Page> {
    let Some(all) = visit.known(visit.reader().users().await) else {
        let why = "Listing them takes Gantry, or Apache RocketMQ 5.3 with access control, and the right Get on the cluster.";
        return Ok(Page::still(
            "Access",
            json!({ "users": null }),
            notice(Tone::Plain, "Users are not known here", why),
        ));
    };
    let page = paged(&visit.fields, &all.users, |user| &user.name)?;
    let html = html! {
        p.muted { "Users and rights count where the brokers enforce access control." }
        @for broker in &all.different_on { (notice(Tone::Warn, &format!("{broker} has other users or rights than these"), "Repeat the change that it missed.")) }
        section.card { (filter(&visit.fields, html! {})) (users(visit, &page.rows)) (page.links) }
        (card("Rights", rights(visit, &page.rows)))
        .columns {
            (change_card(visit, "Create or change a user", "put-user", &[], html! {
                (required("Name", "user")) label { "Password" input type="password" name="password" autocomplete="new-password"; }
                (select("Type", "type", Some("Unchanged"), &[NORMAL, SUPER])) (select("Status", "status", Some("Unchanged"), &[ENABLE, DISABLE]))
                .wide { button { "Save user…" } }
            }))
            (change_card(visit, "Set a right", "grant", &[], html! {
                (required("User", "user")) label { "Resource" input name="resource" required placeholder="Topic:orders*"; }
                (select("Decision", "decision", None, &[ALLOW, DENY])) (input("Only from addresses", "sources", "text", ""))
                .actions.wide role="group" aria-label="Actions" {
                    @for action in ACTIONS { label.check { input type="checkbox" name="actions" value=(action); (action) } }
                }
                button { "Save right…" }
            }))
        }
    };
    Ok(Page::still(
        "Access",
        json!({ "total": page.total, "users": page.rows, "different_on": all.different_on }),
        html,
    ))
}

fn users(visit: &Visit, users: &[&User]) -> Markup {
    table(
        &["User", "Type", "Status", "#Action"],
        "No users. Create one for each application.",
        html! {
            @for user in users { tr {
                td { (user.name) } td { (if user.is_super { SUPER } else { NORMAL }) }
                td { (if user.is_enabled { badge(Tone::Good, "Enabled") } else { badge(Tone::Plain, "Disabled") }) }
                td.n { (change(visit, "delete-user", &[("user", &user.name)], html! { button { "Delete…" } })) }
            } }
        },
    )
}

fn rights(visit: &Visit, users: &[&User]) -> Markup {
    table(
        &["User", "Resource", "Decision", "Actions", "From", "#Action"],
        "These users have no entries. Super users need none.",
        html! {
            @for user in users { @for entry in &user.rights { tr {
                td { (user.name) } td.mono { (entry.resource) }
                td { (badge(if entry.decision == ALLOW { Tone::Good } else { Tone::Bad }, &entry.decision)) } td { (entry.actions.join(", ")) }
                td.wrap { @if entry.source_ips.is_empty() { "anywhere" } @else { (entry.source_ips.join(", ")) } }
                td.n { (change(visit, "revoke", &[("user", &user.name), ("resource", &entry.resource)], html! { button { "Remove…" } })) }
            } } }
        },
    )
}
