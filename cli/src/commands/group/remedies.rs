//! `gantry group skip --offset` and `gantry group delete --topic`.

use admin::format::count;
use admin::groups::Groups;
use admin::groups::remedies::RemedyError;
use anyhow::anyhow;
use protocol::bodies::message_queue::MessageQueue;
use protocol::properties::names;
use protocol::reasons::shell_word;
use serde_json::json;

use super::offsets::Safety;
use super::require_group;
use crate::confirm::Confirm;
use crate::output::{self, Format};

/// The message that a consumer group should skip.
pub struct Obstruction<'a> {
    pub group: &'a str,
    pub queue: MessageQueue,
    pub offset: i64,
}

pub async fn skip_message(
    groups: &Groups,
    at: Obstruction<'_>,
    Safety { dry_run, confirm }: Safety,
    format: Format,
) -> anyhow::Result<()> {
    let Obstruction { group, queue, offset } = at;
    require_group(groups, group).await?;
    let skip = groups.plan_skip(group, &queue, offset).await.map_err(with_remedy)?;

    let id = skip.message.as_ref().map(|message| message.id.as_str());
    let mut name = id.map_or_else(|| format!("the message at offset {offset}"), |id| format!("message {id}"));
    name.extend(
        skip.message.as_ref().and_then(|it| it.property(names::KEYS)).map(|keys| format!(" (keys {keys})")),
    );

    if !dry_run {
        let warning = format!(
            "consumer group {group} will not consume {name}; a concurrent listener may get later messages of the queue again"
        );
        confirm.ask("Skip it", &[warning]).await?;
        groups.skip(&skip).await.map_err(with_remedy)?;
    }

    match format {
        Format::Json => output::json(&json!({
            "group": group, "topic": queue.topic, "broker": queue.broker_name, "queue": queue.queue_id, "offset": offset,
            "new_offset": offset + 1, "skipped": 1, "id": id, "dry_run": dry_run,
        }))?,
        Format::Text if dry_run => output::line(&format!("{name} would be skipped; nothing is changed"))?,
        Format::Text => {
            output::line(&format!("consumer group {group} has skipped {name}"))?;
            if let Some(id) = id {
                output::line(&format!(
                    "to deliver it later: gantry message resend {} --group {}",
                    shell_word(id),
                    shell_word(group)
                ))?;
            }
        }
    }
    Ok(())
}

pub async fn delete_offsets(
    groups: &Groups,
    group: &str,
    topic: &str,
    confirm: Confirm,
    format: Format,
) -> anyhow::Result<()> {
    admin::guards::check_group_name(group)?;
    require_group(groups, group).await?;
    let unread = groups.plan_offset_deletion(group, topic).await.map_err(with_remedy)?;

    let warning = format!(
        "consumer group {group} has {} in topic {topic}; if it subscribes again, it starts like a new group",
        count(unread, "unread message")
    );
    confirm.ask(&format!("Delete its offsets in {topic}"), &[warning]).await?;
    groups.delete_offsets(group, topic).await.map_err(with_remedy)?;

    match format {
        Format::Json => output::json(
            &json!({ "group": group, "topic": topic, "offsets_deleted": true, "unread": unread }),
        )?,
        Format::Text => {
            output::line(&format!("deleted the offsets of consumer group {group} in topic {topic}"))?
        }
    }
    Ok(())
}

fn with_remedy(error: RemedyError) -> anyhow::Error {
    match error {
        RemedyError::Admin(error) => error.into(),
        RemedyError::NotWaiting { ref group, .. } | RemedyError::NoOffsets { ref group, .. } => {
            anyhow!("{error}; gantry group describe {} shows where it is", shell_word(group))
        }
        RemedyError::StillRead { .. } | RemedyError::ApacheBroker(_) => error.into(),
    }
}
