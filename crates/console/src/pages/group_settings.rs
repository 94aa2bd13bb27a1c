//! Page sections that show a consumer group's settings, and the forms that create and change them.

use admin::groups::{GroupDescription, is_system_group};
use maud::{Markup, html};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;

use crate::changes::groups::{MAX_RETRIES, describe, switches};
use crate::context::RequestContext;
use crate::text::{Text, t};
use crate::view::card;
use crate::view::forms::{change, change_card, choose, required};

pub fn create_card(ctx: &RequestContext) -> Markup {
    change_card(
        ctx,
        t!("New consumer group", "新建消费者组"),
        "create-group",
        &[],
        html! {
            (required(t!("Name", "名称"), "group")) (fields(Some(&SubscriptionGroupConfig::default())))
            button.primary { (t!("Create…", "创建…")) }
        },
    )
}

pub fn settings_card(ctx: &RequestContext, name: &str, group: &GroupDescription) -> Markup {
    let described =
        Vec::from_iter(group.settings.iter().map(|(broker, settings)| (broker, describe(settings))));
    let is_uniform = described.windows(2).all(|pair| pair[0].1 == pair[1].1);
    card(
        t!("Settings", "配置"),
        html! {
            dl.pairs { @match described.first() {
                None => { dt { (t!("All broker groups", "全部 Broker 组")) } dd { (t!("no stored settings", "没有保存的配置")) } },
                Some((_, settings)) if is_uniform => { dt { (t!("Now", "当前")) } dd { (settings) } },
                Some(_) => { @for (broker, settings) in &described { dt translate="no" { (broker) } dd { (settings) } } },
            } }
            p.empty { (t!("The retry limit applies to gRPC and JMS consumers. Other consumers set their own.", "最大重试次数适用于 gRPC 和 JMS 消费者，其他消费者使用各自设置的次数。")) }
            @if !is_system_group(name) {
                (change(ctx, "change-group", &[("group", name)], html! { (fields(None)) button { (t!("Change…", "修改…")) } }))
            }
        },
    )
}

/// Renders the fields with these initial values, or with "Unchanged".
fn fields(initial: Option<&SubscriptionGroupConfig>) -> Markup {
    let unchanged = || t!("Unchanged", "不修改");
    html! {
        label {
            (t!("Maximum retries", "最大重试次数"))
            input type="number" name="retries" min="0" max=(MAX_RETRIES) value=[initial.map(|it| it.retry_max_times)] placeholder=[initial.is_none().then(unchanged)];
        }
        @for switch in switches() {
            @let options: Vec<(&str, Text)> = match (initial.map(switch.get), ("true", switch.on), ("false", switch.off)) {
                (None, on, off) => vec![("", unchanged()), on, off],
                (Some(true), on, off) => vec![on, off],
                (Some(false), on, off) => vec![off, on],
            };
            (choose(switch.label, switch.field, &options))
        }
    }
}
