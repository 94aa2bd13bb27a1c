//! Page sections that show data from Kubernetes.

use std::rc::Rc;

use maud::{Markup, html};

use crate::context::RequestContext;
use crate::kubernetes::Resource;
use crate::view::forms::change;
use crate::view::{Tone, age, badge, card, notice, table};

/// Reads the `RocketMQCluster`. A logged-in user may see it only if a broker lets them read the cluster's state.
pub async fn read(ctx: &RequestContext) -> Option<Rc<Resource>> {
    let kubernetes = ctx.console.options.kubernetes.as_deref()?;
    if ctx.user().is_some() && ctx.reader().health().await.ok()?.runtime_info.is_empty() {
        return None;
    }
    ctx.optional(ctx.reader().resource(kubernetes).await)
}

pub fn cards(ctx: &RequestContext, resource: &Resource) -> Markup {
    html! {
        @if let Some(rollout) = &resource.status.rollout {
            (notice(Tone::Plain, &format!("Rollout {}: {} of {} done", rollout.id, rollout.done, rollout.total), rollout.waiting_for.as_ref().unwrap_or(&rollout.reason)))
        }
        .actions {
            @if resource.awaits_approval.is_some() { (change(ctx, "approve", &[], html! { button.primary { "Approve rollout…" } })) }
            (change(ctx, "restart", &[], html! { button { "Restart cluster…" } }))
        }
        (card(&format!("Conditions of {}/{}", resource.namespace, resource.explanation.cluster), table(&["Condition", "Status", "Reason", "Message"], "No operator has reconciled it yet.", html! {
            @for condition in &resource.status.conditions {
                tr { td { (condition.kind) } td { (condition.status) } td { (condition.reason) } td.wrap { (condition.message) } }
            }
        })))
        (card("Events", table(&["When", "Object", "Reason", "Message"], "No recent events.", html! {
            @for event in &resource.events { tr {
                td { (age(event.time_ms, " ago")) } td { (event.object) }
                td { (badge(if event.warning { Tone::Warn } else { Tone::Plain }, &event.reason)) } td.wrap { (event.message) }
            } }
        })))
    }
}
