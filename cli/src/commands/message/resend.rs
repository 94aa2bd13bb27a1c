//! `gantry message resend`.

use admin::history::{History, Outcome, State, distinct_messages, history};
use admin::resend::{Destination, Prepared, Refusal, ResendError, Resender, choose_record};
use anyhow::{anyhow, bail};
use clap::Args;
use client::message::ReceivedMessage;
use client::producer::Receipt;
use client::routes::Routes;
use serde_json::json;

use crate::confirm::Confirm;
use crate::output::{self, Format};

/// Producer group of resent messages, as shown in the brokers' producer lists.
pub const PRODUCER_GROUP: &str = "gantry-resend";
/// Maximum number of consumer groups that a warning names.
const MAX_NAMED_GROUPS: usize = 10;

#[derive(Args)]
pub struct Options {
    /// Delivers it only to this consumer group; by default every consumer group of the topic receives it
    #[arg(long, value_name = "GROUP", conflicts_with = "to")]
    group: Option<String>,
    /// Sends it to this topic instead of its original topic
    #[arg(long, value_name = "TOPIC")]
    to: Option<String>,
    /// Shows what would be sent, and sends nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    confirm: Confirm,
}

pub async fn run(
    routes: &Routes,
    found: &[ReceivedMessage],
    options: &Options,
    format: Format,
) -> anyhow::Result<()> {
    let resender = Resender::start(routes, PRODUCER_GROUP).await?;
    let history = history(&resender.search, single_message(found)?).await?;
    let id = &history.message.id;
    let to = match (&options.group, &options.to) {
        (Some(group), _) => Destination::Group(group),
        (None, Some(topic)) => Destination::Topic(topic),
        (None, None) => Destination::OriginalTopic,
    };

    let record = choose_record(&history, to)?;
    let prepared = resender.prepare(record, to).await.map_err(|error| with_remedy(error, id))?;
    let topic = &prepared.message.topic;

    let mut warnings = Vec::from_iter(duplicate_warning(&history, to));
    if to == Destination::OriginalTopic {
        let others = other_receivers(&resender, topic, None).await;
        warnings.extend(others.map(|others| format!("{others}; --group GROUP resends to one only")));
    }
    if options.dry_run {
        warnings.iter().for_each(|warning| output::note(&format!("gantry: warning: {warning}")));
    } else {
        options.confirm.ask_if_any(&format!("Resend message {id}"), &warnings).await?;
    }
    if format == Format::Text {
        output::line(&describe(record, &prepared, options))?;
    }

    let mut result = json!({ "id": id, "topic": topic, "group": options.group, "sent": !options.dry_run });
    if !options.dry_run {
        let receipt = resender.send(&prepared).await?;
        let broker = receipt.as_ref().map_or(&record.broker_name, |receipt| &receipt.broker_name);
        let mut line = format!("stored {} in {broker}", prepared.new_id);
        result["new_id"] = json!(prepared.new_id);
        result["broker"] = json!(broker);

        if let Some(Receipt { sent, .. }) = &receipt {
            line += &format!(" queue {} at {}", sent.queue_id, sent.queue_offset);
            result["queue"] = json!(sent.queue_id);
            result["offset"] = json!(sent.queue_offset);
        }
        if format == Format::Text {
            output::line(&line)?;
        }
    }
    if format == Format::Json {
        output::json(&result)?;
    }
    Ok(())
}

/// Names the consumer groups other than `intended` that receive a copy for a whole topic, if there may be any.
pub async fn other_receivers(resender: &Resender, topic: &str, intended: Option<&str>) -> Option<String> {
    let warning =
        format!("every consumer group of topic {topic} receives a copy, even if it has consumed the message");
    // Without the permission to list them, there may be some.
    let Ok(groups) = resender.receivers(topic).await else { return Some(warning) };

    let others = Vec::from_iter(groups.iter().map(String::as_str).filter(|group| Some(*group) != intended));
    match others.split_at(others.len().min(MAX_NAMED_GROUPS)) {
        ([], _) => None,
        (named, []) => Some(format!("{warning}: {}", named.join(", "))),
        (named, rest) => Some(format!("{warning}: {} and {} more", named.join(", "), rest.len())),
    }
}

fn duplicate_warning(history: &History, to: Destination<'_>) -> Option<String> {
    if history.outcome == Outcome::Pending {
        return Some("the message is still scheduled, and will also be delivered at its time".to_owned());
    }

    let track = history.groups.iter().find(|track| Destination::Group(&track.group) == to)?;
    // A listener that was blocked on a skipped message may have finished it since.
    let is_missed = matches!(track.state, State::DeadLetter | State::Filtered);
    (!is_missed).then(|| {
        format!("group {} may get the message twice; its state there is: {}", track.group, track.state)
    })
}

fn with_remedy(error: ResendError, id: &str) -> anyhow::Error {
    match error {
        ResendError::Refused(why @ Refusal::UnknownTopic) => {
            anyhow!("message {id}: {why}; name one with --to TOPIC")
        }
        ResendError::Refused(why @ Refusal::Damaged) => {
            anyhow!("message {id}: {why}; have its producer send it again")
        }
        ResendError::Refused(Refusal::NoOriginal(ref topic)) => {
            anyhow!("{error}; if message {id} belongs there, add --to {topic}")
        }
        ResendError::Refused(Refusal::NoTopic(topic)) => client::routes::RouteError::NoTopic(topic).into(),
        other => other.into(),
    }
}

fn describe(record: &ReceivedMessage, Prepared { message, .. }: &Prepared<'_>, options: &Options) -> String {
    let verb = if options.dry_run { "would send" } else { "sending" };
    let tag = message.tag.as_deref().map(|tag| format!(", tag {tag}")).unwrap_or_default();
    let keys = match message.keys.as_slice() {
        [] => String::new(),
        keys => format!(", keys {}", keys.join(" ")),
    };
    let receivers = match &options.group {
        Some(group) => format!("to consumer group {group} only"),
        None => {
            format!("as a new one to topic {}: every consumer group of the topic receives it", message.topic)
        }
    };
    format!("{verb} message {} ({} bytes{tag}{keys}) {receivers}", record.id, record.body.len())
}

/// Returns the message to resend. Fails unless all found records are of one message.
fn single_message(found: &[ReceivedMessage]) -> anyhow::Result<&ReceivedMessage> {
    let messages = distinct_messages(found);
    let mut ids = Vec::from_iter(messages.iter().map(|message| message.id.as_str()));
    ids.sort_unstable();
    ids.dedup();
    if ids.len() > 1 {
        bail!("{} messages are found; choose one by its id: {}", ids.len(), ids.join(", "));
    }

    if messages.iter().any(|other| other.body != messages[0].body) {
        let ids = Vec::from_iter(messages.iter().map(|message| message.offset_id()));
        bail!("different messages have this id; choose one by its offset message id: {}", ids.join(", "));
    }
    Ok(messages[0])
}

#[cfg(test)]
mod tests {
    use super::super::text::tests::stored;
    use super::*;

    #[test]
    fn resend_picks_the_original_record_of_a_single_message() {
        let sent = || stored("T", "UNIQ_KEY\u{1}K");
        let tried = || stored("%RETRY%g", "UNIQ_KEY\u{1}K\u{2}RETRY_TOPIC\u{1}T");
        let half = || stored("RMQ_SYS_TRANS_HALF_TOPIC", "UNIQ_KEY\u{1}K\u{2}REAL_TOPIC\u{1}T");
        let topic = |found: &[ReceivedMessage]| single_message(found).map(|message| message.topic.clone());
        assert_eq!(topic(&[half(), sent(), tried()]).unwrap(), "T");
        assert_eq!(topic(&[tried()]).unwrap(), "%RETRY%g");
        let two = topic(&[sent(), stored("T", "UNIQ_KEY\u{1}J")]).unwrap_err().to_string();
        assert_eq!(two, "2 messages are found; choose one by its id: J, K");
    }
}
