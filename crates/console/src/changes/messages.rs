//! Changes that send messages: a test message, a copy of a stored message, or copies of dead letters.

use std::collections::{BTreeMap, BTreeSet};

use admin::format;
use admin::history;
use admin::resend::{Destination, Refusal, ResendError, Resender, choose_record, was_resent};
use admin::search::Search;
use client::message::{Message, ReceivedMessage, unique_key};
use client::producer::Receipt;
use protocol::names::{DLQ_PREFIX, MAX_GROUP, dlq_topic};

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

    ensure_user_topic(&reader, topic).await?;
    let resender = Resender::start(&reader.routes, PRODUCER_GROUP).await?;
    resender.check_topic(topic).await.map_err(explain)?;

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
        let receipt = resender.send_to_topic(&unique_key(), &message).await.map_err(Problem::from);
        vec![Outcome::of(Text::verbatim(&message.topic), receipt.map(|receipt| stored_in_topic(&receipt)))]
    })
}

pub async fn resend(ctx: &RequestContext) -> Result<Change> {
    let message = load_stored(ctx, ctx.fields.required("topic")?, ctx.fields.required("message")?).await?;
    let history = ctx.reader().message_history(&message).await?;
    if history.outcome == history::Outcome::Pending {
        return Err(Problem::conflict(t!(
            "this message is still scheduled; resend it after its delivery time",
            "这条消息仍在定时队列中；请在到达投递时间后再重发"
        )));
    }

    let owner = message.topic.strip_prefix(DLQ_PREFIX);
    let group = only_group(ctx, ctx.fields.get("group").or(owner))?;
    let record = if owner.is_some() && (group.is_none() || group.as_deref() == owner) {
        &message
    } else {
        choose_record(&history, destination(group.as_deref())).map_err(|why| explain(why.into()))?
    };

    let summary = Summary::of(record);
    let preview = Preview {
        title: t!("Resend message {id}", "重新发送消息 {id}", id = summary.id),
        path: summary.path.clone(),
        ..Preview::default()
    };
    send_again(ctx, preview, vec![summary], group).await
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
        effects.push(t!(
            "Only the newest {n} were checked; {command} resends all.",
            "只检查了最新的 {n} 条；如需全部重发，请运行 {command}。",
            n = letters.len(),
            command = format!("gantry dead-letters resend '{group}' --group-only")
        ));
    }
    for location in ctx.fields.all("message") {
        letters.push(Summary::of(&load_stored(ctx, &topic, location).await?));
    }
    letters
        .sort_by(|a, b| (a.stored_ms, a.log_offset, &a.broker).cmp(&(b.stored_ms, b.log_offset, &b.broker)));
    letters.dedup_by(|a, b| a.path == b.path);

    let were_resent = reader.were_resent(&Search::start(&reader.routes).await?, &letters).await;
    let mut unsent = Vec::new();
    for (letter, was_resent) in letters.into_iter().zip(were_resent) {
        if !was_resent? {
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
        only_group(ctx, Some(&group))?,
    )
    .await
}

/// Returns the one consumer group that the form resends to, or `None` for all.
fn only_group(ctx: &RequestContext, group: Option<&str>) -> Result<Option<String>> {
    match (ctx.fields.choice("to", &["group", "topic"])?, group) {
        (Some("group"), Some(group)) => Ok(Some(group.to_owned())),
        (Some("group"), None) => Err(Problem::invalid(t!(
            "to is \"group\", but the message is not a dead letter; name the consumer group in the field group",
            "to 的值为 \"group\"，但这不是死信消息；请在 group 字段中填写消费者组"
        ))),
        _ => Ok(None),
    }
}

fn destination(group: Option<&str>) -> Destination<'_> {
    group.map_or(Destination::OriginalTopic, Destination::Group)
}

async fn send_again(
    ctx: &RequestContext,
    mut preview: Preview,
    messages: Vec<Summary>,
    group: Option<String>,
) -> Result<Change> {
    let reader = ctx.reader().clone();
    let resender = Resender::start(&reader.routes, PRODUCER_GROUP).await?;
    let effect = if let Some(group) = &group {
        preview.effects.extend(check_group(&reader, &resender, &messages, group).await?);
        t!(
            "Only the consumer group {group} receives the copy, with a new retry count.",
            "只有消费者组 {group} 会收到副本，重试次数重新计算。"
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
                send_copy(&reader, &resender, message, destination(group.as_deref())).await
            };
            // Stop after a broker error, because every further message would wait for the same timeout.
            is_stopped = result.as_ref().is_err_and(|problem| problem.status.is_server_error());
            outcomes.push(Outcome::of(Text::verbatim(&message.id), result));
        }
        outcomes
    })
}

async fn send_copy(
    reader: &Reader,
    resender: &Resender,
    summary: &Summary,
    to: Destination<'_>,
) -> Result<Text> {
    let record = reader.message(&summary.topic, &summary.broker, summary.log_offset).await?;
    if was_resent(&resender.search, &record).await.map_err(|error| explain(error.into()))? {
        return Ok(t!("was resent before", "此前已重发"));
    }

    let prepared = resender
        .prepare(&record, to)
        .await
        .map_err(|error| Problem { may_be_done: false, ..explain(error) })?;
    match resender.send(&prepared).await.map_err(explain)? {
        Some(receipt) => Ok(stored_in_topic(&receipt)),
        None => Ok(stored(&summary.broker, &prepared.new_id)),
    }
}

/// Returns why some dead letters cannot be resent to their group. Fails if none can.
async fn check_group(
    reader: &Reader,
    resender: &Resender,
    letters: &[Summary],
    group: &str,
) -> Result<BTreeSet<Text>> {
    // The result mostly depends on the broker group and the topic.
    let samples: BTreeMap<_, _> =
        letters.iter().map(|letter| ((&letter.broker, &letter.first_topic), letter)).collect();
    let mut problems = Vec::new();
    for letter in samples.values() {
        let record = reader.message(&letter.topic, &letter.broker, letter.log_offset).await?;
        problems.extend(resender.prepare(&record, Destination::Group(group)).await.err().map(explain));
    }
    match problems.first() {
        Some(first) if problems.len() == samples.len() => Err(first.clone()),
        _ => Ok(problems
            .iter()
            .map(|problem| t!("Some will fail: {why}.", "部分消息将会失败：{why}。", why = problem.text))
            .collect()),
    }
}

fn explain(error: ResendError) -> Problem {
    match error {
        ResendError::Refused(ref why @ Refusal::NoOriginal(ref topic)) => Problem::conflict(t!(
            "{why}; if it belongs there, use gantry message resend ID --to {topic}",
            "{why}；如果确认它属于该主题，请运行 gantry message resend ID --to {topic}",
            why = Text::of(why)
        )),
        ResendError::Refused(why @ Refusal::NoTopic(_)) => Problem::not_found(Text::of(&why)),
        ResendError::Refused(why) => Problem::conflict(Text::of(&why)),
        ResendError::Lookup(error) => Problem { may_be_done: false, ..error.into() },
        ResendError::Admin(error) => error.into(),
        ResendError::Send(error) => error.into(),
    }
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

fn stored(broker: &str, id: &str) -> Text {
    t!("stored on {broker} as {id}", "已存储到 {broker}，消息 ID 为 {id}")
}

fn stored_in_topic(receipt: &Receipt) -> Text {
    stored(&receipt.broker_name, &receipt.id)
}
