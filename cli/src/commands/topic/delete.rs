//! `gantry topic delete`: shows what would be lost, then deletes the topic.

use admin::AdminError;
use admin::format::count;
use admin::guards::{TopicDeletion, topic_deletion};
use admin::topics::Admin;
use anyhow::bail;
use client::routes::{RouteError, Routes};
use serde_json::json;

use super::scope;
use crate::confirm::Confirm;
use crate::name_server::find_topic;
use crate::output::{self, Format};
use crate::{owners, target};

pub async fn run(
    routes: &Routes,
    target: &target::Arguments,
    topic: &str,
    confirm: Confirm,
    format: Format,
) -> anyhow::Result<()> {
    // Fail on a misspelled name instead of reporting it as deleted.
    if let Err(error) = find_topic(routes, topic).await {
        // A new error, because the remedy of the original one is to create the topic.
        if let Some(RouteError::NoTopic(_)) = error.downcast_ref() {
            bail!("{error}; gantry topic list shows those that do");
        }
        return Err(error);
    }
    let mut warnings = match topic_deletion(routes, topic).await {
        Ok(deletion) => warnings(topic, &deletion),
        // A user may have the permission to delete a topic without the permission to query it.
        Err(error @ AdminError::Server { .. }) => {
            vec![format!("cannot determine what would be lost: {error}")]
        }
        Err(error) => return Err(error.into()),
    };
    warnings.extend(owners::warning(target, owners::Kind::Topic, topic).await);
    confirm.ask_if_any(&format!("Delete topic {topic}"), &warnings).await?;
    let unreached = Admin::new(routes.clone()).delete_topic(topic, &scope(routes)).await?;
    match format {
        Format::Text => output::line(&format!("topic {topic} deleted with all its messages"))?,
        Format::Json => output::json(&json!({ "topic": topic, "result": "deleted" }))?,
    }
    if !unreached.is_empty() {
        output::note(&format!(
            "gantry: name server {} does not respond: if it is running, it shows the topic until it restarts",
            unreached.join(", ")
        ));
    }
    Ok(())
}

fn warnings(topic: &str, deletion: &TopicDeletion) -> Vec<String> {
    let stored: i64 = deletion.messages.values().sum();
    let messages = (stored > 0).then(|| {
        format!(
            "deleting topic {topic} deletes {}, which only an archive can restore",
            count(stored, "message")
        )
    });
    let readers = deletion.groups.iter().map(|(group, reader)| {
        let lag = reader.lag.map(|lag| format!("; {}", count(lag, "unread message"))).unwrap_or_default();
        let connected = match reader.consumers.len() {
            0 => String::new(),
            consumers => format!("; {}", count(consumers as i64, "connected consumer")),
        };
        format!("consumer group {group} reads it{lag}{connected}")
    });
    messages.into_iter().chain(readers).collect()
}
