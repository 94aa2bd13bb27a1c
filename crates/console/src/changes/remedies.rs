//! Skipping one message for a consumer group, and deleting its offsets in a topic that it no longer reads.

use admin::groups::Groups;
use admin::groups::remedies::RemedyError;
use protocol::bodies::message_queue::MessageQueue;
use protocol::names::MAX_GROUP;

use super::{Change, Outcome, Preview, name};
use crate::context::RequestContext;
use crate::problem::{Problem, Result};
use crate::reading::messages::Summary;
use crate::text::{Text, t};
use crate::url::{self, number};
use crate::view::pluralize;

pub async fn skip_message(ctx: &RequestContext) -> Result<Change> {
    let fields = &ctx.fields;
    let group = name(ctx, "group", MAX_GROUP)?;
    let offset: i64 = number("offset", fields.required("offset")?)?;
    let queue = MessageQueue {
        topic: fields.required("topic")?.to_owned(),
        broker_name: fields.required("broker")?.to_owned(),
        queue_id: number("queue", fields.required("queue")?)?,
    };

    let groups = Groups::new(ctx.reader().routes.clone());
    let mut skip = groups.plan_skip(&group, &queue, offset).await.map_err(explain)?;
    // A session keeps its previews, so they must not hold bodies.
    let (id, keys) =
        skip.message.take().as_ref().map(Summary::of).map(|it| (it.id, it.keys)).unwrap_or_default();
    let place = format!("{} / {} / {}", queue.topic, queue.broker_name, queue.queue_id);

    let preview = Preview {
        title: t!("Skip one message for {group}", "让 {group} 跳过一条消息"),
        effects: vec![
            t!(
                "This consumer group will not consume it. It stays in its topic, and you can resend it from its page.",
                "该消费者组将不再消费这条消息。消息仍保留在主题中，可以在消息页面重发。"
            ),
            t!(
                "A concurrent listener may get later messages of the queue again.",
                "并发消费者可能会再次收到该队列中的后续消息。"
            ),
        ],
        columns: vec![
            t!("Queue", "队列"),
            t!("Offset", "位点"),
            t!("Message ID", "消息 ID"),
            t!("Keys", "消息 Key"),
        ],
        rows: vec![[&place, &offset.to_string(), &id, &keys].map(Text::verbatim).into()],
        dangerous: true,
        path: url::path(&["groups", &group]),
    };
    preview.with_work(async move {
        let result = groups.skip(&skip).await.map(|()| t!("skipped offset {offset}", "已跳过位点 {offset}"));
        vec![Outcome::of(Text::verbatim(place), result.map_err(explain))]
    })
}

pub async fn delete_offsets(ctx: &RequestContext) -> Result<Change> {
    let group = name(ctx, "group", MAX_GROUP)?;
    admin::guards::check_group_name(&group).map_err(super::groups::explain)?;
    let topic = ctx.fields.required("topic")?.to_owned();
    let groups = Groups::new(ctx.reader().routes.clone());
    let unread = groups.plan_offset_deletion(&group, &topic).await.map_err(explain)?;

    let preview = Preview {
        title: t!("Delete the offsets of {group} in {topic}", "删除 {group} 在 {topic} 上的消费位点"),
        effects: vec![t!(
            "It has not consumed {messages} there. If it subscribes again, it starts like a new consumer group.",
            "它在该主题还有 {messages}未消费。再次订阅时，它将像新的消费者组一样开始消费。",
            messages = pluralize(unread, t!("message", "条消息"))
        )],
        dangerous: true,
        path: url::path(&["groups", &group]),
        ..Preview::default()
    };
    preview.with_work(async move {
        let result = groups.delete_offsets(&group, &topic).await.map(|()| t!("deleted", "已删除"));
        vec![Outcome::of(Text::verbatim(&topic), result.map_err(explain))]
    })
}

fn explain(error: RemedyError) -> Problem {
    match error {
        RemedyError::Admin(error) => error.into(),
        other => Problem::conflict(Text::of(&other)),
    }
}
