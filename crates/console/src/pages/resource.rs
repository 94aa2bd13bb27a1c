//! Page sections that show data from Kubernetes.

use std::rc::Rc;

use maud::{Markup, html};

use crate::context::RequestContext;
use crate::kubernetes::Resource;
use crate::text::{Text, t};
use crate::view::forms::change;
use crate::view::{Tone, ago, badge, card, notice, table};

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
            (notice(Tone::Plain,
                t!("Rollout {id}: {done} of {total} done", "滚动更新 {id}：已完成 {done} / {total}", id = rollout.id, done = rollout.done, total = rollout.total),
                Text::verbatim(rollout.waiting_for.as_ref().unwrap_or(&rollout.reason))))
        }
        .actions {
            @if resource.awaits_approval.is_some() { (change(ctx, "approve", &[], html! { button.primary { (t!("Approve rollout…", "批准滚动更新…")) } })) }
            (change(ctx, "restart", &[], html! { button { (t!("Restart cluster…", "重启集群…")) } }))
        }
        (card(t!("Conditions of {namespace}/{name}", "{namespace}/{name} 的状况", namespace = resource.namespace, name = resource.explanation.cluster), table(
            &[t!("Condition", "状况"), t!("Status", "状态"), t!("Reason", "原因"), t!("Message", "说明")], t!("No operator has reconciled it yet.", "Operator 尚未调谐该集群。"), html! {
            @for condition in &resource.status.conditions {
                tr { td { (condition.kind) } td { (condition.status) } td { (condition.reason) } td.wrap { (condition.message) } }
            }
        })))
        (card(t!("Events", "事件"), table(&[t!("When", "时间"), t!("Object", "对象"), t!("Reason", "原因"), t!("Message", "说明")], t!("No recent events.", "近期没有事件。"), html! {
            @for event in &resource.events { tr {
                td { (ago(event.time_ms)) } td { (event.object) }
                td { (badge(if event.warning { Tone::Warn } else { Tone::Plain }, Text::verbatim(&event.reason))) } td.wrap { (event.message) }
            } }
        })))
    }
}
