//! Creating, changing and deleting a topic on all masters.

use admin::guards::{self, TopicRisk};
use admin::system_topics::is_system_topic;
use admin::topics::{TopicUpdate, find_topic};
use client::topic_settings::is_placed_on;
pub use client::topic_settings::{PERMISSIONS, permission};
use client::{broker, namesrv};
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::names::MAX_TOPIC;

use super::owners::{TOPIC, ensure_unmanaged, how_to_delete};
use super::{Change, Outcome, Preview, State, all_masters, name};
use crate::context::RequestContext;
use crate::problem::{Problem, Result};
use crate::reading::Reader;
use crate::text::{Text, t};
use crate::url;
use crate::view::{pluralize, with_separators};

pub const MAX_QUEUES: i32 = 1_024;
pub const TYPE_ATTRIBUTE: &str = "message.type";
pub const TYPES: [&str; 4] = ["NORMAL", "FIFO", "DELAY", "TRANSACTION"];
const READ_WRITE: i32 = perm::READ | perm::WRITE;

/// Returns the label of a name that [`permission`] returns.
pub fn permission_label(name: &str) -> Text {
    match name {
        "ReadWrite" => t!("ReadWrite", "读写"),
        "Read" => t!("Read", "只读"),
        "Write" => t!("Write", "只写"),
        _ => t!("None", "禁止读写"),
    }
}

/// Returns the label of a topic's message type.
pub fn type_label(kind: &str) -> Text {
    match kind {
        "NORMAL" => t!("NORMAL", "普通消息"),
        "FIFO" => t!("FIFO", "顺序消息"),
        "DELAY" => t!("DELAY", "定时消息"),
        "TRANSACTION" => t!("TRANSACTION", "事务消息"),
        other => Text::verbatim(other),
    }
}

pub async fn put(ctx: &RequestContext, is_new: bool) -> Result<Change> {
    let (topic, reader) = (name(ctx, "topic", MAX_TOPIC)?, ctx.reader().clone());
    ensure_user_topic(&reader, &topic).await?;
    let mut found = Vec::new();
    for broker in all_masters(ctx).await? {
        let find = async |client| find_topic(&client, &topic).await;
        let before = broker.call_master(reader.connections(), "look up the topic", find).await?;
        found.push((broker, before));
    }
    // A topic may exist on only some broker groups. Creating adds it to the others; changing affects only those that
    // have it.
    let existing = found
        .iter()
        .filter_map(|(_, before)| before.clone())
        .min_by_key(|config| config.write_queue_nums == 0);
    let is_placed = |name: &str| existing.as_ref().is_none_or(|config| is_placed_on(config, name));
    found.retain(|(broker, before)| before.is_none() == is_new && (!is_new || is_placed(&broker.name)));

    let update = requested(ctx, &topic, is_new)?;
    let mut steps = Vec::new();
    for (broker, before) in found {
        let after = edited(&update, before.as_ref(), existing.as_ref(), is_placed(&broker.name));
        steps.push((broker, before, after));
    }
    let Some((.., first)) = steps.first() else {
        return Err(Problem::conflict(if is_new {
            t!("topic {topic} exists already; change it on its page", "主题 {topic} 已存在，请在其页面中修改")
        } else {
            t!("topic {topic} does not exist", "主题 {topic} 不存在")
        }));
    };
    let yaml = format!(
        "spec:\n  writeQueues: {}\n  readQueues: {}\n  permission: {}",
        first.write_queue_nums,
        first.read_queue_nums,
        permission(first)
    );
    ensure_unmanaged(
        ctx,
        TOPIC,
        &topic,
        t!("set these lines there:\n{yaml}", "请在其中设置以下内容：\n{yaml}"),
    )?;
    let brokers = pluralize(steps.len() as i64, t!("broker group", "个 Broker 组"));
    let (title, effect) = if is_new {
        (
            t!("Create topic {topic}", "创建主题 {topic}"),
            t!("The topic is created on {brokers}.", "将在 {brokers}上创建该主题。"),
        )
    } else {
        (
            t!("Change topic {topic}", "修改主题 {topic}"),
            t!("The topic is changed on {brokers}.", "将在 {brokers}上修改该主题。"),
        )
    };
    let mut effects = vec![effect];
    let existing = steps.iter().filter_map(|(_, before, after)| Some((before.as_ref()?, after)));
    let risks = Vec::from_iter(existing.flat_map(|(before, after)| guards::topic_change(before, after)));
    let opens_mqtt = risks.contains(&TopicRisk::MqttWritable);
    if opens_mqtt {
        effects.push(t!(
            "Its producers can then publish to any MQTT topic name, whatever their MQTT permissions.",
            "此后，该主题的生产者可以绕过 MQTT 权限，向任意 MQTT 主题名发布消息。"
        ));
    }
    if risks.iter().any(|risk| matches!(risk, TopicRisk::QueueCount { .. })) {
        effects.push(t!(
            "Ordered messages with the same key may go to another queue from now on.",
            "此后，分区键相同的顺序消息可能会发往不同的队列。"
        ));
    }
    let preview = Preview {
        title,
        effects,
        columns: vec![t!("Broker group", "Broker 组"), t!("Now", "当前"), t!("Afterwards", "变更后")],
        rows: Vec::from_iter(steps.iter().map(|(broker, before, after)| {
            vec![
                Text::verbatim(&broker.name),
                before.as_ref().map_or(t!("no such topic", "主题不存在"), describe),
                describe(after),
            ]
        })),
        dangerous: opens_mqtt || first.perm & READ_WRITE != READ_WRITE,
        path: if is_new { "/topics".to_owned() } else { url::path(&["topics", &topic]) },
    };
    preview.with_work(async move {
        let mut outcomes = Vec::new();
        for (broker, before, after) in &steps {
            let put = async |client| {
                if find_topic(&client, &topic).await? != *before {
                    return Ok(Err(Problem::conflict(t!(
                        "the topic has changed since the preview; create a new preview",
                        "预览之后主题已被修改，请重新预览"
                    ))));
                }
                broker::create_topic(&client, after)
                    .await
                    .map(|()| Ok(describe_result(before.as_ref(), after)))
            };
            let response = broker.call_master(reader.connections(), "write the topic", put).await;
            outcomes
                .push(Outcome::of(Text::verbatim(&broker.name), response.map_err(Problem::from).flatten()));
        }
        outcomes
    })
}

pub async fn delete(ctx: &RequestContext) -> Result<Change> {
    let (topic, reader) = (name(ctx, "topic", MAX_TOPIC)?, ctx.reader().clone());
    ensure_user_topic(&reader, &topic).await?;
    ensure_unmanaged(ctx, TOPIC, &topic, how_to_delete())?;
    let (brokers, lost) = (all_masters(ctx).await?, guards::topic_deletion(&reader.routes, &topic).await?);
    if lost.messages.is_empty() {
        return Err(Problem::not_found(t!("topic {topic} does not exist", "主题 {topic} 不存在")));
    }
    let readers = lost
        .groups
        .keys()
        .map(|group| t!("Consumer group {group} subscribes to it.", "消费者组 {group} 订阅了该主题。"));
    let preview = Preview {
        title: t!("Delete topic {topic}", "删除主题 {topic}"),
        effects: [t!(
            "All its messages are deleted. This cannot be undone.",
            "该主题的全部消息都将被删除，且无法恢复。"
        )]
        .into_iter()
        .chain(readers)
        .collect(),
        columns: vec![t!("Broker group", "Broker 组"), t!("Messages", "消息数")],
        rows: lost
            .messages
            .iter()
            .map(|(broker, count)| vec![Text::verbatim(broker), Text::verbatim(with_separators(*count))])
            .collect(),
        dangerous: true,
        path: "/topics".to_owned(),
    };
    preview.with_work(async move {
        let mut outcomes = Vec::new();
        for broker in &brokers {
            let delete =
                async |client| broker::delete_topic(&client, &topic).await.map(|()| t!("deleted", "已删除"));
            outcomes.push(Outcome::of(
                Text::verbatim(&broker.name),
                broker.call_master(reader.connections(), "delete the topic", delete).await,
            ));
        }
        // Keep the route while any broker still has the topic, because its consumers need it.
        if outcomes.iter().all(|outcome| outcome.state == State::Done) {
            for address in reader.routes.name_servers() {
                let delete =
                    async |client| namesrv::delete_topic(&client, &topic, reader.routes.cluster()).await;
                let result = reader
                    .connections()
                    .call(address, delete)
                    .await
                    .map(|()| t!("route removed", "路由已删除"));
                outcomes.push(Outcome::of(t!("name server {address}", "NameServer（{address}）"), result));
            }
        }
        outcomes
    })
}

/// Fails for a system topic, which users may not change or send to.
pub async fn ensure_user_topic(reader: &Reader, topic: &str) -> Result<()> {
    if is_system_topic(topic, &reader.cluster().await?.info) {
        return Err(Problem::invalid(t!(
            "topic {topic} is a system topic; choose another",
            "{topic} 是系统主题，请选择其他主题"
        )));
    }
    Ok(())
}

/// Reads the form. The type of an existing topic cannot be changed here.
fn requested(ctx: &RequestContext, topic: &str, is_new: bool) -> Result<TopicUpdate> {
    let queues = ctx.fields.number("queues")?;
    if let Some(queues) = queues.filter(|queues| !(1..=MAX_QUEUES).contains(queues)) {
        return Err(Problem::invalid(t!(
            "queues is {queues}; give 1 to {MAX_QUEUES}",
            "队列数为 {queues}，应在 1 到 {MAX_QUEUES} 之间"
        )));
    }

    let word = ctx.fields.choice("permission", &PERMISSIONS.map(|(word, _)| word))?;
    let permission = PERMISSIONS.iter().find(|(known, _)| Some(*known) == word).map(|(_, bits)| *bits);
    let kind = ctx.fields.choice("type", &TYPES)?.filter(|_| is_new);
    let attributes = kind.map(|kind| (TYPE_ATTRIBUTE.to_owned(), kind.to_owned())).into_iter().collect();
    Ok(TopicUpdate { topic: topic.to_owned(), queues, permission, attributes })
}

/// Builds the request for one broker. The queues outside the topic's placement are not changed.
fn edited(
    update: &TopicUpdate,
    before: Option<&TopicConfig>,
    template: Option<&TopicConfig>,
    is_placed: bool,
) -> TopicConfig {
    let update = TopicUpdate { queues: update.queues.filter(|_| is_placed), ..update.clone() };
    // Read queues never shrink here: producers with an old route still fill them.
    let last_used = before.map(|before| before.read_queue_nums - 1);

    let mut config = update.config(before, template, last_used);
    if before.is_some() {
        // In a request, `attributes` lists only the changes.
        config.attributes = update.attributes;
    }
    config
}

fn describe_result(before: Option<&TopicConfig>, after: &TopicConfig) -> Text {
    let editable = |config: &TopicConfig| (config.read_queue_nums, config.write_queue_nums, config.perm);
    if before.map(editable) == Some(editable(after)) {
        t!("unchanged", "没有变化")
    } else {
        describe(after)
    }
}

fn describe(config: &TopicConfig) -> Text {
    let queues = t!(
        "{write} write and {read} read queues",
        "{write} 个写队列、{read} 个读队列",
        write = config.write_queue_nums,
        read = config.read_queue_nums
    );
    let kind = config.attributes.get(TYPE_ATTRIBUTE).map(|kind| type_label(kind));
    Text::join([queues, permission_label(permission(config))].into_iter().chain(kind), t!(", ", "，"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn added_broker_group_gets_the_attributes_and_an_existing_one_keeps_its_read_queues() {
        let config = |read_queue_nums, write_queue_nums| TopicConfig {
            read_queue_nums,
            write_queue_nums,
            ..TopicConfig::default()
        };
        let fifo = |config| TopicConfig {
            attributes: [(TYPE_ATTRIBUTE.to_owned(), "FIFO".to_owned())].into(),
            ..config
        };
        let existing = fifo(config(8, 8));
        let update = TopicUpdate { queues: Some(2), ..TopicUpdate::default() };

        assert_eq!(edited(&update, None, Some(&existing), true), fifo(config(2, 2)));
        assert_eq!(edited(&update, Some(&existing), None, true), config(8, 2));
        assert_eq!(edited(&update, Some(&existing), None, false), config(8, 8));

        assert_eq!(describe_result(Some(&existing), &config(8, 8)).english(), "unchanged");
        assert_ne!(describe_result(Some(&existing), &config(8, 2)).english(), "unchanged");
    }
}
