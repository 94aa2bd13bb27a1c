//! Deletion of MQTT sessions and retained messages.

use protocol::mqtt::SessionKey;

use super::{Change, Outcome, Preview};
use crate::context::RequestContext;
use crate::problem::{Problem, Result};
use crate::reading::mqtt::session_key;
use crate::text::{Text, t};
use crate::view::pluralize;

pub async fn delete_session(ctx: &RequestContext) -> Result<Change> {
    let key = session_key(&ctx.fields);
    let (home, (session, _)) =
        (ctx.reader().required_mqtt_home().await?, ctx.reader().mqtt_session(&key).await?);
    let effects = [
        Some(t!(
            "Its subscriptions are deleted, and the client does not receive the messages that wait for it.",
            "其订阅将被删除，客户端不会再收到等待投递的消息。"
        )),
        session.is_connected.then(|| t!("The client is disconnected.", "客户端的连接将被断开。")),
        session.will.map(|will| t!("Its will is published to {will}.", "其遗嘱消息将发布到 {will}。")),
    ];
    let title = match &key {
        SessionKey { client_id, user } if user.is_empty() => {
            t!("Delete MQTT session {client_id}", "删除 MQTT 会话 {client_id}")
        }
        SessionKey { client_id, user } => {
            t!("Delete MQTT session {client_id} of user {user}", "删除用户 {user} 的 MQTT 会话 {client_id}")
        }
    };
    preview(title, effects.into_iter().flatten().collect()).with_work(async move {
        let result = home.delete_session(&key).await.map(|existed| {
            if existed {
                t!("deleted", "已删除")
            } else {
                t!("it had already ended", "会话此前已结束")
            }
        });
        vec![Outcome::of(Text::verbatim(&home.group.name), result)]
    })
}

pub async fn delete_retained(ctx: &RequestContext) -> Result<Change> {
    // Spaces are part of a topic name.
    let filter = ctx.fields.verbatim("filter").to_owned();
    let found = ctx.reader().retained_messages(Some(&filter), "").await?;
    if found.messages.is_empty() {
        return Err(Problem::conflict(t!(
            "no retained message matches {filter:?}",
            "没有与 {filter:?} 匹配的保留消息"
        )));
    }
    let home = ctx.reader().required_mqtt_home().await?;
    let mut effects = vec![t!(
        "New subscribers no longer receive these messages. Current subscribers are not notified.",
        "新的订阅者将不再收到这些消息，现有订阅者不会收到通知。"
    )];
    effects.extend(found.next.as_ref().map(|_| {
        t!(
            "Only the first are listed. All that match are deleted, at most {n}.",
            "此处仅列出一部分；所有匹配的消息都会被删除，最多 {n} 条。",
            n = home.status.retained
        )
    }));
    let title = t!("Delete the retained messages that match {filter}", "删除与 {filter} 匹配的保留消息");
    let rows = found.messages.iter().map(|message| vec![Text::verbatim(&message.name)]).collect();
    Preview { columns: vec![t!("Topic name", "主题名")], rows, ..preview(title, effects) }.with_work(
        async move {
            let mut count = 0;
            let result = home.delete_retained(&filter, &mut count, &|_| {}).await.map_err(Problem::from);
            let deleted = t!(
                "{n} deleted",
                "已删除 {n}",
                n = pluralize(count as i64, t!("retained message", "条保留消息"))
            );
            let result = match result {
                Ok(true) => Ok(deleted),
                Ok(false) => Err(Problem::conflict(t!(
                    "{deleted}, but clients keep publishing more",
                    "{deleted}，但客户端仍在持续发布"
                ))),
                Err(problem) => Err(Problem {
                    text: t!("{deleted}; {why}", "{deleted}；{why}", why = problem.text),
                    ..problem
                }),
            };
            vec![Outcome::of(Text::verbatim(&home.group.name), result)]
        },
    )
}

fn preview(title: Text, effects: Vec<Text>) -> Preview {
    Preview { title, effects, dangerous: true, path: "/mqtt".to_owned(), ..Preview::default() }
}
