//! Changes that send messages: a test message, a copy of a stored message, or copies of dead letters.

use std::collections::{BTreeMap, BTreeSet};

use admin::format;
use admin::origin::check;
use admin::resend_source::{unverified, verify};
use admin::resend_to_group::{ResendError, resend_to_group};
use admin::search::Search;
use client::broker::Durability;
use client::message::{Message, ReceivedMessage, unique_key};
use client::producer::{Producer, ProducerOptions};
use client::resend::{copy_id, to_new_message};
use protocol::names::{DLQ_PREFIX, MAX_GROUP, SCHEDULE_TOPIC, TIMER_TOPIC, dlq_topic};
use protocol::requests::ResendDeadLetter;

use super::topics::ensure_user_topic;
use super::{Change, Outcome, Preview, name};
use crate::context::RequestContext;
use crate::problem::{Problem, Result};
use crate::reading::Reader;
use crate::reading::browse::Filter;
use crate::reading::messages::Summary;
use crate::text::{Text, t};
use crate::url::{self, Fields, number};
use crate::view::pluralize;

/// Maximum number of dead letters that one change scans. `gantry dead-letters resend` has no such limit.
const MAX_LETTERS: usize = 1_024;
const PRODUCER_GROUP: &str = "gantry-console";

pub async fn send(ctx: &RequestContext) -> Result<Change> {
    let (fields, reader) = (&ctx.fields, ctx.reader().clone());
    let (topic, tag, keys) = (fields.required("topic")?, fields.get("tag"), fields.verbatim("keys"));
    fields.required("body")?;
    // Control characters separate properties on the wire.
    if [tag.unwrap_or_default(), keys].concat().contains(char::is_control) {
        return Err(Problem::invalid(t!(
            "tag or keys have control characters; leave them out",
            "Tag 或 Key 含有控制字符，请去掉"
        )));
    }
    check_target(&reader, topic).await?;
    let message = Message {
        tag: tag.map(str::to_owned),
        keys: keys.split_whitespace().map(str::to_owned).collect(),
        // Browsers submit line endings in forms as CRLF.
        ..Message::new(topic, fields.verbatim("body").replace("\r\n", "\n"))
    };
    let preview = Preview {
        title: t!("Send a message to {topic}", "向 {topic} 发送消息"),
        effects: vec![t!(
            "Every consumer group of the topic receives it.",
            "订阅该主题的所有消费者组都会收到这条消息。"
        )],
        columns: vec![t!("Tag", "消息 Tag"), t!("Keys", "消息 Key"), t!("Size", "大小")],
        rows: vec![
            [tag.unwrap_or_default(), keys, &format::bytes(message.body.len() as i64)]
                .map(Text::verbatim)
                .into(),
        ],
        dangerous: false,
        path: format!("/messages?topic={}", url::encode(topic)),
    };
    preview.with_work(async move {
        vec![Outcome::of(Text::verbatim(&message.topic), deliver(&reader, unique_key(), &message).await)]
    })
}

pub async fn resend(ctx: &RequestContext) -> Result<Change> {
    let message = load_stored(ctx, ctx.fields.required("topic")?, ctx.fields.required("message")?).await?;
    if [SCHEDULE_TOPIC, TIMER_TOPIC].contains(&message.topic.as_str()) {
        return Err(Problem::conflict(t!(
            "this message is still scheduled; search for its ID and resend the delivered message",
            "这条消息仍在定时队列中；请按 ID 查询，再重发已投递的那一条"
        )));
    }
    check(&message, &[]).map_err(Text::verbatim).map_err(Problem::conflict)?;
    let summary = Summary::of(&message);
    let preview = Preview {
        title: t!("Resend message {id}", "重新发送消息 {id}", id = summary.id),
        path: summary.path.clone(),
        ..Preview::default()
    };
    send_again(ctx, preview, vec![summary]).await
}

pub async fn resend_dead_letters(ctx: &RequestContext) -> Result<Change> {
    let (group, reader) = (name(ctx, "group", MAX_GROUP)?, ctx.reader());
    let (topic, mut letters, mut effects) = (dlq_topic(&group), Vec::new(), Vec::new());
    let mut page = ctx.fields.get("all").map(|_| Fields::default());
    while let Some(fields) = page.take_if(|_| letters.len() < MAX_LETTERS) {
        let found = reader.browse(&topic, &Filter::read(&fields)?).await?;
        letters.extend(found.messages);
        effects.extend(found.warnings);
        page = found.next.map(|next| Fields::parse(&format!("before={}", url::encode(&next))));
    }
    if page.is_some() {
        let flag = if ctx.fields.get("to") == Some("group") { " --group-only" } else { "" };
        effects.push(t!(
            "Only the newest {n} were checked; {command} resends all.",
            "只检查了最新的 {n} 条；如需全部重发，请运行 {command}。",
            n = letters.len(),
            command = format!("gantry dead-letters resend {group}{flag}")
        ));
    }
    for location in ctx.fields.all("message") {
        letters.push(Summary::of(&load_stored(ctx, &topic, location).await?));
    }
    letters
        .sort_by(|a, b| (a.stored_ms, a.log_offset, &a.broker).cmp(&(b.stored_ms, b.log_offset, &b.broker)));
    letters.dedup_by(|a, b| a.path == b.path);
    let (search, mut unsent) = (Search::start(&reader.routes).await?, Vec::new());
    for letter in letters {
        if !reader.was_resent(&search, &letter).await? {
            unsent.push(letter);
        }
    }
    if unsent.is_empty() {
        return Err(Problem::conflict(t!(
            "nothing to send: no message is selected, or all were resent before. {more}",
            "没有可发送的消息：未选择任何消息，或所选消息均已重发。{more}",
            more = Text::join(effects, Text::verbatim(" "))
        )));
    }
    let count = pluralize(unsent.len() as i64, t!("dead-letter message", "条死信消息"));
    let title = t!("Resend {count} of {group}", "重发 {group} 的 {count}");
    send_again(
        ctx,
        Preview { title, effects, path: url::path(&["dead-letters", &group]), ..Preview::default() },
        unsent,
    )
    .await
}

async fn send_again(ctx: &RequestContext, mut preview: Preview, messages: Vec<Summary>) -> Result<Change> {
    let reader = ctx.reader().clone();
    let search = Search::start(&reader.routes).await?;
    let is_group_only = ctx.fields.choice("to", &["group", "topic"])? == Some("group");
    let effect = if is_group_only {
        preview.effects.extend(check_group(&reader, &messages).await?);
        t!(
            "Only the consumer group that failed receives the copy, with a new retry count.",
            "只有消费失败的消费者组会收到副本，重试次数重新计算。"
        )
    } else {
        t!(
            "Every consumer group of the topic receives the copy, also those that consumed the original.",
            "订阅该主题的所有消费者组都会收到副本，包括已经消费过原消息的消费者组。"
        )
    };
    preview.effects.insert(0, effect);
    preview.columns = vec![t!("Message ID", "消息 ID"), t!("Keys", "消息 Key"), t!("To topic", "目标主题")];
    let row = |message: &Summary| {
        [&message.id, &message.keys, message.first_topic.as_deref().unwrap_or_default()]
            .map(Text::verbatim)
            .into()
    };
    preview.rows = messages.iter().map(row).collect();
    preview.with_work(async move {
        let (mut outcomes, mut is_stopped) = (Vec::new(), false);
        for message in &messages {
            let result = if is_stopped {
                Err(Problem::upstream(t!("not tried, because a broker failed", "Broker 出错，未尝试发送")))
            } else {
                send_copy(&reader, &search, message, is_group_only).await
            };
            // Stop after a broker error, because every further message would wait for the same timeout.
            is_stopped = result.as_ref().is_err_and(|problem| problem.status.is_server_error());
            outcomes.push(Outcome::of(Text::verbatim(&message.id), result));
        }
        outcomes
    })
}

async fn send_copy(reader: &Reader, search: &Search, summary: &Summary, is_group_only: bool) -> Result<Text> {
    let topic = summary
        .first_topic
        .as_deref()
        .ok_or_else(|| Problem::conflict(t!("its original topic is unknown", "无法确定其原始主题")))?;
    let is_letter = summary.topic.starts_with(DLQ_PREFIX);
    if is_letter && reader.was_resent(search, summary).await? {
        return Ok(t!("was resent before", "此前已重发"));
    }
    let message = reader.message(&summary.topic, &summary.broker, summary.log_offset).await?;
    check(&message, &[]).map_err(Text::verbatim).map_err(Problem::conflict)?;
    check_target(reader, topic).await?;
    if is_group_only {
        send_to_group(reader, summary, false).await?;
        return Ok(stored(&summary.broker, &summary.copy_id));
    }
    let source =
        verify(search, &message, topic).await.map_err(|error| Problem::upstream(Text::verbatim(error)))?;
    let source = source.ok_or_else(|| {
        Problem::conflict(t!(
            "{why}; if it belongs there, use gantry message resend ID --to {topic}",
            "{why}；如果确认它属于该主题，请运行 gantry message resend ID --to {topic}",
            why = Text::verbatim(unverified(topic))
        ))
    })?;
    deliver(reader, if is_letter { copy_id(&message) } else { unique_key() }, &to_new_message(&source, topic))
        .await
}

/// Returns why some dead letters cannot be resent to their group. Fails if none can.
async fn check_group(reader: &Reader, letters: &[Summary]) -> Result<BTreeSet<Text>> {
    // The result depends only on the broker group and the topic.
    let samples: BTreeMap<_, _> =
        letters.iter().map(|letter| ((&letter.broker, &letter.first_topic), letter)).collect();
    let mut problems = Vec::new();
    for letter in samples.values() {
        problems.extend(send_to_group(reader, letter, true).await.err());
    }
    match problems.first() {
        Some(first) if problems.len() == samples.len() => Err(first.clone()),
        _ => Ok(problems
            .iter()
            .map(|problem| t!("Some will fail: {why}.", "部分消息将会失败：{why}。", why = problem.text))
            .collect()),
    }
}

async fn send_to_group(reader: &Reader, letter: &Summary, dry_run: bool) -> Result<()> {
    let Some(group) = letter.topic.strip_prefix(DLQ_PREFIX) else {
        return Err(Problem::invalid(t!(
            "to is \"group\", but the message is not a dead letter; choose topic",
            "to 的值为 \"group\"，但这不是死信消息；请改用 topic"
        )));
    };
    let new_id = letter.copy_id.as_str().into();
    let request = ResendDeadLetter { group: group.into(), offset: letter.log_offset, new_id, dry_run };
    let cluster = reader.cluster().await?;
    let sent = resend_to_group(reader.connections(), &cluster.brokers, &letter.broker, &request).await;
    sent.map_err(|error| match error {
        ResendError::Undeliverable(why) => Problem::conflict(Text::verbatim(why)),
        ResendError::Failed(error) => error.into(),
    })
}

/// Loads the message at `location`, which has the form `LOG_OFFSET@BROKER`.
async fn load_stored(ctx: &RequestContext, topic: &str, location: &str) -> Result<ReceivedMessage> {
    let (offset, broker) = location.split_once('@').ok_or_else(|| {
        Problem::invalid(t!(
            "message is {location:?}; write LOG_OFFSET@BROKER",
            "message 的值为 {location:?}，格式应为 LOG_OFFSET@BROKER"
        ))
    })?;
    ctx.reader().message(topic, broker, number("message", offset)?).await
}

/// Rejects system topics, and missing topics, which a send would create automatically.
async fn check_target(reader: &Reader, topic: &str) -> Result<()> {
    ensure_user_topic(reader, topic).await?;
    match reader.routes.refresh(topic).await {
        Err(error @ client::routes::RouteError::NoTopic(_)) => Err(Problem::not_found(Text::of(&error))),
        route => Ok(route.map(drop)?),
    }
}

fn stored(broker: &str, id: &str) -> Text {
    t!("stored on {broker} as {id}", "已存储到 {broker}，消息 ID 为 {id}")
}

/// Sends without retries, because a failed retry could hide that the first attempt was stored.
async fn deliver(reader: &Reader, id: String, message: &Message) -> Result<Text> {
    let options = ProducerOptions {
        group: PRODUCER_GROUP.to_owned(),
        retries: 0,
        timeout: 2 * client::broker::TIMEOUT,
        ..ProducerOptions::default()
    };
    let receipt = Producer::new(reader.routes.clone(), options).send_as(id, message).await?;
    let stored = stored(&receipt.broker_name, &receipt.id);
    match receipt.sent.durability {
        Durability::AsConfigured => Ok(stored),
        durability => Err(Problem {
            may_be_done: true,
            ..Problem::upstream(t!(
                "{stored}, but not durably: {durability:?}",
                "{stored}，但未达到配置的持久化要求：{durability:?}"
            ))
        }),
    }
}
