//! `gantry message`: finds individual messages, shows their consumption state, and resends them.

use admin::origin::check;
use admin::resend_source::{unverified, verify};
use admin::search::Search;
use admin::tracks::{self, State, Track};
use anyhow::Context;
use clap::{Args, Subcommand};
use client::message::{Message, ReceivedMessage};
use client::producer::{Producer, ProducerOptions};
use client::resend::{is_in_internal_topic, original_topic, to_new_message};
use client::routes::Routes;
use serde_json::json;

use crate::expected::warn_if_partial;
use crate::name_server::warn_without_master;
use crate::output::{self, Format};
use crate::table::table;

mod selector;
mod target;
mod text;

use selector::Selector;
pub use target::Targets;

/// Finds, inspects and resends individual messages.
#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
    /// Output format
    #[arg(short, long, value_enum, default_value_t = Format::Text, global = true)]
    output: Format,
    #[command(flatten, next_help_heading = "Which cluster")]
    target: crate::target::Arguments,
}

#[derive(Subcommand)]
enum Command {
    /// Finds messages by message ID, key or queue offset
    ///
    /// The delay, retry and dead-letter records of a message have the same ID, and are listed too.
    #[command(after_help = "Examples:\n  gantry message find --key order-17\n  \
        gantry message find --key order-17 --topic orders --since 2h")]
    Find(Selector),
    /// Shows the details of messages: body, properties, and when and where they were sent and stored
    #[command(after_help = "Examples:\n  gantry message show 7F0000010B2C18B4AAC25A1F3C4D0000\n  \
        gantry message show --topic orders --broker quickstart-broker-0 --queue 0 --offset 17")]
    Show(Selector),
    /// Shows whether each consumer group of the topic has consumed a message
    ///
    /// Consumers commit their offsets every 5 seconds, so a consumed message can show as "not yet" for that long.
    #[command(after_help = "Examples:\n  gantry message consumers --key order-17")]
    Consumers(Selector),
    /// Resends a message as a new message with the same body, tag, keys and user properties
    ///
    /// Every consumer group of the topic receives it, including those that have already consumed it.
    #[command(after_help = "Examples:\n  gantry message resend --key order-17 --dry-run\n  \
        gantry message resend 7F0000010B2C18B4AAC25A1F3C4D0000 --to orders-replay")]
    Resend {
        #[command(flatten)]
        selector: Selector,
        /// Sends it to this topic instead of its original topic
        #[arg(long, value_name = "TOPIC")]
        to: Option<String>,
        /// Shows what would be sent, and sends nothing
        #[arg(long)]
        dry_run: bool,
    },
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let format = arguments.output;
    let routes = arguments.target.routes().await?;
    warn_if_partial(&arguments.target, &routes).await;
    let search = Search::start(&routes).await?;
    warn_without_master(search.without_master());
    let (Command::Find(selector)
    | Command::Show(selector)
    | Command::Consumers(selector)
    | Command::Resend { selector, .. }) = &arguments.command;
    let found = selector.find(&routes, &search).await?;
    match &arguments.command {
        Command::Find(_) | Command::Show(_) if format == Format::Json => {
            found.iter().try_for_each(|message| output::json(&text::to_json(message)))?
        }
        Command::Find(_) => {
            let header = ["ID", "STORED", "TOPIC", "TAG", "KEYS", "BROKER", "QUEUE", "OFFSET"];
            table(header, 6).add_rows(found.iter().map(text::row)).print()?;
        }
        Command::Show(_) => output::lines(&Vec::from_iter(found.iter().map(text::details)).join("\n\n"))?,
        Command::Consumers(_) => consumers(&search, &found, format).await?,
        Command::Resend { to, dry_run, .. } => {
            resend(routes, &search, &found, to.as_deref(), *dry_run, format).await?
        }
    }
    Ok(())
}

async fn consumers(search: &Search, found: &[ReceivedMessage], format: Format) -> anyhow::Result<()> {
    for message in original_records(found) {
        let tracks = tracks::tracks(search, message, found).await?;
        for unreachable in &tracks.unreachable {
            output::note(&format!("gantry: {unreachable}; retries on it are unknown"));
        }
        match format {
            Format::Json => {
                tracks.groups.iter().try_for_each(|track| output::json(&track_to_json(message, track)))?
            }
            Format::Text => output::lines(&tracks_text(message, &tracks.groups))?,
        }
    }
    Ok(())
}

/// Filters out scheduled, half and retry records, unless there are no others.
fn original_records(found: &[ReceivedMessage]) -> Vec<&ReceivedMessage> {
    let sent: Vec<&ReceivedMessage> = found.iter().filter(|message| !is_in_internal_topic(message)).collect();
    if sent.is_empty() { found.iter().collect() } else { sent }
}

fn track_to_json(message: &ReceivedMessage, track: &Track) -> serde_json::Value {
    let state = match track.state {
        State::Consumed => "consumed",
        State::Retrying => "tried_again",
        State::DeadLetter => "dead_letter",
        State::Filtered => "filtered",
        State::NotYet => "not_yet",
        State::NotOnline => "not_online",
        State::Broadcast => "broadcast",
    };
    json!({
        "id": message.id, "topic": message.topic, "broker": message.broker_name, "queue": message.queue_id,
        "offset": message.queue_offset, "group": track.group, "state": state, "failed": track.failed,
        "clients": track.clients, "next_offset": track.next_offset,
    })
}

fn tracks_text(message: &ReceivedMessage, tracks: &[Track]) -> String {
    let ReceivedMessage { id, topic, broker_name, queue_id, queue_offset, .. } = message;
    let place = format!("{id} in topic {topic}, {broker_name} queue {queue_id} at {queue_offset}");
    if tracks.is_empty() {
        let origin = text::describe_origin(message).map(|origin| format!(" ({origin})")).unwrap_or_default();
        return output::joined([format!("{place}{origin}: no consumer group consumes this topic")]);
    }
    let mut table = table(["GROUP", "STATE", "FAILED", "CLIENTS", "NEXT OFFSET"], 2);
    for track in tracks {
        let state = match track.state {
            State::Consumed => "consumed",
            State::Retrying => "failed, will be retried",
            State::DeadLetter => "moved to the dead-letter queue",
            State::Filtered => "filtered out by tag",
            State::NotYet => "not yet",
            State::NotOnline => "not yet, no client is online",
            State::Broadcast => "unknown, each client keeps its own offset",
        };
        let next = track.next_offset.map(|next| next.to_string()).unwrap_or_default();
        table.add_row([&track.group, state, &track.failed.to_string(), &track.clients.to_string(), &next]);
    }
    format!("{}\n{table}", output::joined([place]))
}

async fn resend(
    routes: Routes,
    search: &Search,
    found: &[ReceivedMessage],
    to: Option<&str>,
    dry_run: bool,
    format: Format,
) -> anyhow::Result<()> {
    let message = single_message(found)?;
    let id = &message.id;
    let Some(topic) = to.or(original_topic(message)) else {
        anyhow::bail!(
            "message {id} in topic {} does not say which topic it was sent to; name one with --to TOPIC",
            message.topic
        );
    };
    Targets::start(&routes).await?.check(topic).await?;
    let source = if to.is_some() { Some(message.clone()) } else { verify(search, message, topic).await? };
    let source = source
        .with_context(|| format!("{}; if message {id} belongs there, add --to {topic}", unverified(topic)))?;
    let new = to_new_message(&source, topic);
    if format == Format::Text {
        output::line(&describe_resend(message, &new, if dry_run { "would send" } else { "sending" }))?;
    }
    if dry_run {
        return match format {
            Format::Text => Ok(()),
            Format::Json => Ok(output::json(&json!({ "id": message.id, "topic": topic, "sent": false }))?),
        };
    }
    let options = ProducerOptions { group: PRODUCER_GROUP.to_owned(), ..ProducerOptions::default() };
    let receipt = Producer::new(routes, options).send(&new).await?;
    let (broker, queue, offset) = (&receipt.broker_name, receipt.sent.queue_id, receipt.sent.queue_offset);
    match format {
        Format::Text => {
            output::line(&format!("stored {} in {broker} queue {queue} at {offset}", receipt.id))?
        }
        Format::Json => output::json(&json!({
            "id": message.id, "topic": topic, "sent": true, "new_id": receipt.id, "broker": broker,
            "queue": queue, "offset": offset,
        }))?,
    }
    Ok(())
}

/// Producer group of resent messages, as shown in the brokers' producer lists.
pub const PRODUCER_GROUP: &str = "gantry-resend";

fn describe_resend(message: &ReceivedMessage, new: &Message, verb: &str) -> String {
    let tag = new.tag.as_deref().map(|tag| format!(", tag {tag}")).unwrap_or_default();
    let keys = match new.keys.as_slice() {
        [] => String::new(),
        keys => format!(", keys {}", keys.join(" ")),
    };
    format!(
        "{verb} message {} ({} bytes{tag}{keys}) as a new one to topic {}: every consumer group of the topic receives it",
        message.id,
        message.body.len(),
        new.topic
    )
}

/// Returns the message to resend. Fails unless all found records have the same id.
fn single_message(found: &[ReceivedMessage]) -> anyhow::Result<&ReceivedMessage> {
    let message = original_records(found)[0];
    let mut ids: Vec<&str> = found.iter().map(|message| message.id.as_str()).collect();
    ids.sort_unstable();
    ids.dedup();
    if ids.len() > 1 {
        anyhow::bail!("{} messages are found; choose one by its id: {}", ids.len(), ids.join(", "));
    }
    check(message, found).map_err(anyhow::Error::msg)?;
    Ok(message)
}

#[cfg(test)]
mod tests {
    use super::text::tests::stored;
    use super::*;

    #[test]
    fn resend_picks_the_original_record_of_a_single_message() {
        let sent = || stored("T", "UNIQ_KEY\u{1}K");
        let tried = || stored("%RETRY%g", "UNIQ_KEY\u{1}K\u{2}RETRY_TOPIC\u{1}T");
        let half = || stored("RMQ_SYS_TRANS_HALF_TOPIC", "UNIQ_KEY\u{1}K\u{2}REAL_TOPIC\u{1}T");
        let topic = |found: &[ReceivedMessage]| single_message(found).map(|message| message.topic.clone());
        assert_eq!(topic(&[half(), sent(), tried()]).unwrap(), "T");
        assert_eq!(topic(&[tried()]).unwrap(), "%RETRY%g");
        let undecided = topic(&[half()]).unwrap_err().to_string();
        assert!(
            undecided.starts_with("message K belongs to a transaction that is not committed"),
            "{undecided}"
        );
        let two = topic(&[sent(), stored("T", "UNIQ_KEY\u{1}J")]).unwrap_err().to_string();
        assert_eq!(two, "2 messages are found; choose one by its id: J, K");
    }

    #[test]
    fn each_group_has_a_line_with_its_consumption_state() {
        let track = Track {
            group: "billing".to_owned(),
            state: State::Retrying,
            failed: 2,
            next_offset: Some(7),
            clients: 1,
        };
        let text = tracks_text(&stored("T", "UNIQ_KEY\u{1}K"), &[track]);
        let lines: Vec<Vec<&str>> = text.lines().map(|line| line.split_whitespace().collect()).collect();
        assert_eq!(lines[0].join(" "), "K in topic T, b queue 0 at 5");
        assert_eq!(lines[2].join(" "), "billing failed, will be retried 2 1 7");
        let no_groups = tracks_text(&stored("%DLQ%g", "UNIQ_KEY\u{1}K\u{2}RETRY_TOPIC\u{1}T"), &[]);
        assert!(no_groups.ends_with("): no consumer group consumes this topic"), "{no_groups}");
    }
}
