//! Creating, changing and deleting a topic on all masters.

use client::admin::{DEFAULT_QUEUES, find_topic};
use client::system_topics::is_system_topic;
use client::{broker, namesrv};
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::names::MAX_TOPIC;

use super::owners::{HOW_TO_DELETE, TOPIC, ensure_unmanaged};
use super::{Change, Outcome, Preview, State, all_masters, name};
use crate::context::RequestContext;
use crate::problem::{Problem, Result};
use crate::reading::Reader;
use crate::url;
use crate::view::{pluralize, with_separators};

pub const MAX_QUEUES: i32 = 1_024;
pub const TYPE_ATTRIBUTE: &str = "message.type";
pub const TYPES: [&str; 4] = ["NORMAL", "FIFO", "DELAY", "TRANSACTION"];
const READ_WRITE: i32 = perm::READ | perm::WRITE;
/// Permission names as in a RocketMQTopic, with their bits.
pub const PERMISSIONS: [(&str, i32); 3] =
    [("ReadWrite", READ_WRITE), ("Read", perm::READ), ("Write", perm::WRITE)];

pub fn permission(config: &TopicConfig) -> &'static str {
    PERMISSIONS.iter().find(|(_, bits)| config.perm & READ_WRITE == *bits).map_or("None", |(word, _)| word)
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
    found.retain(|(_, before)| before.is_none() == is_new);
    let mut steps = Vec::new();
    for (broker, before) in found {
        let after = edited(ctx, &topic, before.as_ref())?;
        steps.push((broker, before, after));
    }
    let Some((.., first)) = steps.first() else {
        let state = if is_new { "exists already; change it on its page" } else { "does not exist" };
        return Err(Problem::conflict(format!("topic {topic} {state}")));
    };
    let lines = format!(
        "set these lines there:\nspec:\n  writeQueues: {}\n  readQueues: {}\n  permission: {}",
        first.write_queue_nums,
        first.read_queue_nums,
        permission(first)
    );
    ensure_unmanaged(ctx, TOPIC, &topic, &lines)?;
    let mut effects = vec![format!(
        "The topic is {} on {}.",
        if is_new { "created" } else { "changed" },
        pluralize(steps.len() as i64, "broker group")
    )];
    if steps.iter().any(|(_, before, after)| {
        before.as_ref().is_some_and(|before| before.write_queue_nums != after.write_queue_nums)
    }) {
        effects.push("Ordered messages with the same key may go to another queue from now on.".to_owned());
    }
    let preview = Preview {
        title: format!("{} topic {topic}", if is_new { "Create" } else { "Change" }),
        effects,
        columns: &["Broker group", "Now", "Afterwards"],
        rows: Vec::from_iter(steps.iter().map(|(broker, before, after)| {
            vec![
                broker.name.clone(),
                before.as_ref().map_or("no such topic".to_owned(), describe),
                describe(after),
            ]
        })),
        dangerous: first.perm & READ_WRITE != READ_WRITE,
        path: if is_new { "/topics".to_owned() } else { url::path(&["topics", &topic]) },
    };
    preview.with_work(async move {
        let mut outcomes = Vec::new();
        for (broker, before, after) in &steps {
            let put = async |client| {
                if find_topic(&client, &topic).await? != *before {
                    return Ok(Err(Problem::conflict(
                        "the topic has changed since the preview; make a new one",
                    )));
                }
                broker::create_topic(&client, after).await.map(|()| Ok(describe(after)))
            };
            let response = broker.call_master(reader.connections(), "write the topic", put).await;
            outcomes.push(Outcome::of(&broker.name, response.map_err(Problem::from).flatten()));
        }
        outcomes
    })
}

pub async fn delete(ctx: &RequestContext) -> Result<Change> {
    let (topic, reader) = (name(ctx, "topic", MAX_TOPIC)?, ctx.reader().clone());
    ensure_user_topic(&reader, &topic).await?;
    ensure_unmanaged(ctx, TOPIC, &topic, HOW_TO_DELETE)?;
    let (brokers, found) = (all_masters(ctx).await?, reader.topic(&topic).await?);
    if let Some(gap) = found.warnings.first() {
        return Err(Problem::upstream(gap));
    }
    let message_count = |broker: &str| {
        found
            .queues
            .iter()
            .filter(|queue| queue.broker == broker)
            .map(|queue| queue.max_offset - queue.min_offset)
            .sum()
    };
    let readers = found.groups.iter().map(|group| format!("Consumer group {group} reads it."));
    let preview = Preview {
        title: format!("Delete topic {topic}"),
        effects: ["All its messages are deleted. This cannot be undone.".to_owned()]
            .into_iter()
            .chain(readers)
            .collect(),
        columns: &["Broker group", "Messages"],
        rows: found
            .settings
            .keys()
            .map(|broker| vec![broker.clone(), with_separators(message_count(broker))])
            .collect(),
        dangerous: true,
        path: "/topics".to_owned(),
    };
    preview.with_work(async move {
        let mut outcomes = Vec::new();
        for broker in &brokers {
            let delete = async |client| broker::delete_topic(&client, &topic).await.map(|()| "deleted");
            outcomes.push(Outcome::of(
                &broker.name,
                broker.call_master(reader.connections(), "delete the topic", delete).await,
            ));
        }
        // Keep the route while any broker still has the topic, because its consumers need it.
        if outcomes.iter().all(|outcome| outcome.state == State::Done) {
            for address in reader.routes.name_servers() {
                let delete =
                    async |client| namesrv::delete_topic(&client, &topic, reader.routes.cluster()).await;
                let result = reader.connections().call(address, delete).await.map(|()| "route removed");
                outcomes.push(Outcome::of(&format!("name server {address}"), result));
            }
        }
        outcomes
    })
}

/// Fails for a system topic, which users may not change or send to.
pub async fn ensure_user_topic(reader: &Reader, topic: &str) -> Result<()> {
    if is_system_topic(topic, &reader.cluster().await?.info) {
        return Err(Problem::invalid(format!("topic {topic} belongs to the brokers; choose another")));
    }
    Ok(())
}

/// Builds the topic config for one broker. Fields that the form omits keep their value.
fn edited(ctx: &RequestContext, topic: &str, before: Option<&TopicConfig>) -> Result<TopicConfig> {
    let new = || TopicConfig {
        topic_name: topic.to_owned(),
        read_queue_nums: 0,
        write_queue_nums: DEFAULT_QUEUES,
        ..TopicConfig::default()
    };
    let mut config = before.cloned().unwrap_or_else(new);
    let queues = ctx.fields.number("queues")?.unwrap_or(config.write_queue_nums);
    if !(1..=MAX_QUEUES).contains(&queues) {
        return Err(Problem::invalid(format!("queues is {queues}; give 1 to {MAX_QUEUES}")));
    }
    // Read queues never shrink here: producers with an old route still fill them.
    (config.write_queue_nums, config.read_queue_nums) = (queues, config.read_queue_nums.max(queues));
    if let Some(word) = ctx.fields.choice("permission", &PERMISSIONS.map(|(word, _)| word))? {
        let bits = PERMISSIONS.iter().find(|(known, _)| *known == word).map_or(0, |(_, bits)| *bits);
        config.perm = config.perm & !READ_WRITE | bits;
    }
    // In a request, `attributes` lists only the changes.
    let kind = ctx.fields.choice("type", &TYPES)?.filter(|_| before.is_none());
    config.attributes = kind.map(|kind| (TYPE_ATTRIBUTE.to_owned(), kind.to_owned())).into_iter().collect();
    Ok(config)
}

fn describe(config: &TopicConfig) -> String {
    let kind = config.attributes.get(TYPE_ATTRIBUTE).map(|kind| format!(", {kind}")).unwrap_or_default();
    format!(
        "{} write and {} read queues, {}{kind}",
        config.write_queue_nums,
        config.read_queue_nums,
        permission(config)
    )
}
