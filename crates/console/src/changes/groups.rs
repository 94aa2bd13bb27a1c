//! Creating, changing and deleting a consumer group on all masters.

use admin::groups::settings::SettingsChange;
use admin::groups::{Groups, requests};
use admin::guards::{self, GuardError};
use client::survey;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::names::MAX_GROUP;

use super::owners::{GROUP, ensure_unmanaged, how_to_delete};
use super::{Change, Outcome, Preview, all_masters, name};
use crate::context::RequestContext;
use crate::problem::{Problem, Result};
use crate::text::{Text, t};
use crate::url::{self, Fields};
use crate::view::{pluralize, with_separators};

/// As in a `RocketMQConsumerGroup`.
pub const MAX_RETRIES: i32 = 1_000_000;

/// A setting with two values.
pub struct Switch {
    pub field: &'static str,
    pub label: Text,
    pub on: Text,
    pub off: Text,
    pub get: fn(&SubscriptionGroupConfig) -> bool,
    set: fn(&mut SubscriptionGroupConfig, bool),
}

pub fn switches() -> [Switch; 3] {
    [
        Switch {
            field: "consume",
            label: t!("Consumption", "消费开关"),
            on: t!("enabled", "允许消费"),
            off: t!("disabled", "禁止消费"),
            get: |settings| settings.consume_enable,
            set: |settings, value| settings.consume_enable = value,
        },
        Switch {
            field: "orderly",
            label: t!("Delivery to gRPC consumers", "gRPC 消费者的投递顺序"),
            on: t!("ordered", "顺序投递"),
            off: t!("concurrent", "并发投递"),
            get: |settings| settings.consume_message_orderly,
            set: |settings, value| settings.consume_message_orderly = value,
        },
        Switch {
            field: "broadcast",
            label: t!("Broadcast mode", "广播消费"),
            on: t!("broadcast allowed", "允许广播消费"),
            off: t!("no broadcast", "禁止广播消费"),
            get: |settings| settings.consume_broadcast_enable,
            set: |settings, value| settings.consume_broadcast_enable = value,
        },
    ]
}

pub fn describe(settings: &SubscriptionGroupConfig) -> Text {
    let retries =
        t!("retry limit {n}", "最多重试 {n} 次", n = with_separators(settings.retry_max_times.into()));
    let states = switches().map(|switch| if (switch.get)(settings) { switch.on } else { switch.off });
    Text::join([retries].into_iter().chain(states), t!(", ", "，"))
}

pub async fn put(ctx: &RequestContext, is_new: bool) -> Result<Change> {
    let group = name(ctx, "group", MAX_GROUP)?;
    guards::check_group_name(&group).map_err(explain)?;
    all_masters(ctx).await?;

    let groups = Groups::new(ctx.reader().routes.clone());
    let mut steps = groups.plan_settings(&group, |_| {}).await?;
    steps.iter_mut().try_for_each(|step| edit(&ctx.fields, &mut step.after))?;

    // A broker creates the consumer group with the defaults when a consumer first connects, so a change is also
    // written where it does not exist yet.
    if is_new {
        steps.retain(|step| step.before.is_none());
    } else if steps.iter().all(|step| step.before.is_none()) {
        return Err(explain(GuardError::NoGroup(group)));
    }
    let Some(SettingsChange { after: first, .. }) = steps.first() else {
        return Err(Problem::conflict(t!(
            "consumer group {group} exists already; change it on its page",
            "消费者组 {group} 已存在，请在其页面中修改"
        )));
    };
    let instead =
        t!("set these lines there:\n{yaml}", "请在其中设置以下内容：\n{yaml}", yaml = as_yaml(first));
    ensure_unmanaged(ctx, GROUP, &group, instead)?;
    preview(&group, &steps, is_new).with_work(async move {
        let mut outcomes = Vec::new();
        for step in &steps {
            let result = match groups.put_settings(step).await {
                Ok(true) if step.before.as_ref() == Some(&step.after) => Ok(t!("unchanged", "没有变化")),
                Ok(true) => Ok(describe(&step.after)),
                Ok(false) => Err(Problem::conflict(t!(
                    "the consumer group has changed since the preview; create a new preview",
                    "预览之后消费者组已被修改，请重新预览"
                ))),
                Err(error) => Err(error.into()),
            };
            outcomes.push(Outcome::of(Text::verbatim(&step.broker.name), result));
        }
        outcomes
    })
}

pub async fn delete(ctx: &RequestContext) -> Result<Change> {
    let (group, reader) = (name(ctx, "group", MAX_GROUP)?, ctx.reader().clone());
    guards::check_group_name(&group).map_err(explain)?;
    ensure_unmanaged(ctx, GROUP, &group, how_to_delete())?;
    reader.check_group(&group).await?;
    let (brokers, lost) =
        (all_masters(ctx).await?, guards::group_deletion(&reader.routes, &group).await.map_err(explain)?);
    let mut effects = vec![t!(
        "Its settings and offsets are deleted. This cannot be undone.",
        "其配置和消费位点将被删除，且无法恢复。"
    )];
    if lost.lag > 0 {
        effects.push(t!(
            "It has not consumed {messages}. A consumer that starts later with this name may skip them.",
            "它还有 {messages}未消费。之后以该名称启动的消费者可能会跳过这些消息。",
            messages = pluralize(lost.lag, t!("message", "条消息"))
        ));
    }
    effects.push(t!("Its retry topic and its dead letters are kept.", "其重试主题和死信消息会保留。"));
    let preview = Preview {
        title: t!("Delete consumer group {group}", "删除消费者组 {group}"),
        effects,
        columns: vec![t!("Topics with offsets", "有消费位点的主题")],
        rows: lost.topics.iter().map(|topic| vec![Text::verbatim(topic)]).collect(),
        dangerous: true,
        path: "/groups".to_owned(),
    };
    preview.with_work(async move {
        let mut outcomes = Vec::new();
        for broker in &brokers {
            // A consumer may have connected since the preview.
            let delete = async |client| match survey::consumers(&client, &group).await? {
                Some(connected) => {
                    let count = connected.connection_set.len();
                    Ok(Err(explain(GuardError::HasConsumers { group: group.clone(), count })))
                }
                None => requests::delete(&client, &group).await.map(|()| Ok(t!("deleted", "已删除"))),
            };
            let response =
                broker.call_master(reader.connections(), "delete the consumer group", delete).await;
            outcomes
                .push(Outcome::of(Text::verbatim(&broker.name), response.map_err(Problem::from).flatten()));
        }
        outcomes
    })
}

/// Applies a form to the settings. Fields that it omits keep their value.
fn edit(fields: &Fields, settings: &mut SubscriptionGroupConfig) -> Result<()> {
    if let Some(retries) = fields.number("retries")? {
        if !(0..=MAX_RETRIES).contains(&retries) {
            return Err(Problem::invalid(t!(
                "retries is {retries}; give 0 to {MAX_RETRIES}",
                "最大重试次数为 {retries}，应在 0 到 {MAX_RETRIES} 之间"
            )));
        }
        settings.retry_max_times = retries;
    }
    for switch in switches() {
        if let Some(value) = fields.choice(switch.field, &["true", "false"])? {
            (switch.set)(settings, value == "true");
        }
    }
    Ok(())
}

fn preview(group: &str, steps: &[SettingsChange], is_new: bool) -> Preview {
    let brokers = pluralize(steps.len() as i64, t!("broker group", "个 Broker 组"));
    let (title, effect) = if is_new {
        (
            t!("Create consumer group {group}", "创建消费者组 {group}"),
            t!("The consumer group is created on {brokers}.", "将在 {brokers}上创建该消费者组。"),
        )
    } else {
        (
            t!("Change consumer group {group}", "修改消费者组 {group}"),
            t!("The consumer group is changed on {brokers}.", "将在 {brokers}上修改该消费者组。"),
        )
    };
    let risks = risks(steps);
    let row = |SettingsChange { broker, before, after }: &SettingsChange| {
        let before = before.as_ref().map_or(t!("no such consumer group", "消费者组不存在"), describe);
        vec![Text::verbatim(&broker.name), before, describe(after)]
    };
    Preview {
        title,
        dangerous: !risks.is_empty(),
        effects: [effect].into_iter().chain(risks).collect(),
        columns: vec![t!("Broker group", "Broker 组"), t!("Now", "当前"), t!("Afterwards", "变更后")],
        rows: steps.iter().map(row).collect(),
        path: if is_new { "/groups".to_owned() } else { url::path(&["groups", group]) },
    }
}

/// Describes how the change disrupts consumers.
fn risks(steps: &[SettingsChange]) -> Vec<Text> {
    let lowers = |value: fn(&SubscriptionGroupConfig) -> i32| {
        steps.iter().any(|SettingsChange { before, after, .. }| {
            before.as_ref().is_some_and(|before| value(after) < value(before))
        })
    };
    let all = [
        (
            lowers(|it| it.consume_enable.into()),
            t!("Its consumers stop receiving messages.", "其消费者将不再收到消息。"),
        ),
        (
            lowers(|it| it.consume_message_orderly.into()),
            t!(
                "Its gRPC consumers no longer receive ordered messages in order.",
                "其 gRPC 消费者将不再按顺序收到顺序消息。"
            ),
        ),
        (
            lowers(|it| it.consume_broadcast_enable.into()),
            t!(
                "Its consumers in broadcast mode stop receiving messages.",
                "其广播模式的消费者将不再收到消息。"
            ),
        ),
        (
            lowers(|it| it.retry_max_times),
            t!(
                "Failed messages move to the dead-letter queue sooner, unless the consumer sets its own limit.",
                "消费失败的消息将更早进入死信队列，消费者自行设置了重试次数的除外。"
            ),
        ),
    ];
    all.into_iter().filter_map(|(applies, risk)| applies.then_some(risk)).collect()
}

/// Writes the settings as the lines of a `RocketMQConsumerGroup`.
fn as_yaml(settings: &SubscriptionGroupConfig) -> String {
    format!(
        "spec:\n  enabled: {}\n  consumeMode: {}\n  broadcast: {}\n  retry:\n    maxTimes: {}",
        settings.consume_enable,
        if settings.consume_message_orderly { "Orderly" } else { "Concurrent" },
        settings.consume_broadcast_enable,
        settings.retry_max_times
    )
}

pub(super) fn explain(error: GuardError) -> Problem {
    match error {
        GuardError::Admin(error) => error.into(),
        GuardError::SystemGroup(group) => Problem::invalid(t!(
            "{group} is a system consumer group; choose another",
            "{group} 是系统消费者组，请选择其他消费者组"
        )),
        GuardError::NoGroup(group) => {
            Problem::not_found(t!("consumer group {group} does not exist", "消费者组 {group} 不存在"))
        }
        GuardError::HasConsumers { group, count } => Problem::conflict(t!(
            "consumer group {group} has {consumers}; stop them first",
            "消费者组 {group} 还有 {consumers}，请先停止它们",
            consumers = pluralize(count as i64, t!("connected consumer", "个在线的消费者"))
        )),
    }
}
