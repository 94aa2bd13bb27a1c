//! `gantry dead-letters`: lists, resends and deletes the messages in consumer groups' dead letter queues.

use std::collections::BTreeSet;

use admin::AdminError;
use admin::parallel::pipelined;
use admin::queue_reader::Gap;
use admin::resend::was_resent;
use admin::search::Search;
use clap::{Args, Subcommand};
use client::message::ReceivedMessage;
use client::resend::{copy_id, original_topic};
use client::routes::{RouteError, Routes};
use protocol::names::{DLQ_PREFIX, dlq_topic};
use protocol::properties::names;
use serde_json::json;

use crate::exit::format_error;
use crate::expected::warn_if_partial;
use crate::name_server::warn_without_master;
use crate::output::{self, Format};
use crate::scan::Scan;
use crate::table::table;
use crate::{target, time};

mod delete;
mod resend;

/// Number of newest dead letters per queue that `list` reads to find their topics and whether they were resent.
const LIST_SAMPLE_SIZE: u32 = 1_000;
/// Number of dead letters processed concurrently.
const CONCURRENCY: usize = 32;
/// Number of consumer groups whose dead letters `list` reads concurrently.
const CONCURRENT_GROUPS: usize = 16;

/// Lists, resends and deletes dead-letter messages.
///
/// When a consumer group has used up its retries for a message, the broker moves the message to the group's dead-letter
/// queue and stops delivering it. For the cause, see the consumer's log at that time. Dead-letter messages stay
/// until they are resent or deleted.
#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
    /// Output format
    #[arg(short, long, value_enum, default_value_t = Format::Text, global = true)]
    output: Format,
    #[command(flatten, next_help_heading = "Which cluster")]
    target: target::Arguments,
}

#[derive(Subcommand)]
enum Command {
    /// Lists the consumer groups that have dead-letter messages
    ///
    /// TOPICS and RESENT cover the newest 1000 dead-letter messages on each broker.
    #[command(after_help = "Examples:\n  gantry dead-letters list")]
    List,
    /// Lists the dead-letter messages of a consumer group
    ///
    /// gantry message show ID prints the details of one.
    #[command(after_help = "Examples:\n  gantry dead-letters show billing --max 20")]
    Show {
        /// The consumer group
        #[arg(value_parser = group_name)]
        group: String,
        /// Shows at most the newest N messages
        #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
        max: u32,
    },
    /// Resends the dead-letter messages of a consumer group to their original topics
    ///
    /// Without --group-only, every consumer group of the topic receives them, including those that have already
    /// consumed them; on a terminal, the command names them and asks for confirmation. Their retry count is reset.
    ///
    /// Messages that were already resent are skipped, so you can interrupt and repeat
    /// the command. No message is lost; those in flight may be delivered twice, with the same message ID.
    #[command(after_help = "Examples:\n  gantry dead-letters resend billing --group-only --dry-run\n  \
        gantry dead-letters resend billing --group-only --limit 100")]
    Resend(resend::Resend),
    /// Deletes all dead-letter messages of a consumer group
    ///
    /// Resend those that you need first. Messages that arrive while the command runs stay. Asks for confirmation; without
    /// a terminal, needs --yes.
    #[command(after_help = "Examples:\n  gantry dead-letters delete billing --dry-run\n  \
        gantry dead-letters delete billing --yes")]
    Delete(delete::Delete),
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let format = arguments.output;
    let routes = arguments.target.routes().await?;
    warn_if_partial(&arguments.target, &routes).await;
    match &arguments.command {
        Command::List => list(&routes, format).await,
        Command::Show { group, max } => show(&routes, group, *max, format).await,
        Command::Resend(resend) => resend.run(&routes, format).await,
        Command::Delete(delete) => delete.run(&routes, format).await,
    }
}

/// Parses a group name. Also accepts the name of the group's dead letter topic.
fn group_name(text: &str) -> Result<String, String> {
    match text.strip_prefix(DLQ_PREFIX).unwrap_or(text) {
        "" => Err("must be the name of a consumer group".to_owned()),
        group => Ok(group.to_owned()),
    }
}

/// Starts a scan of a group's dead letters, oldest first.
///
/// # Errors
/// Also fails if the group never had dead letters, since the name may be misspelled.
async fn open(routes: &Routes, group: &str) -> anyhow::Result<Scan> {
    match Scan::start(routes.clone(), &dlq_topic(group), "*").await {
        Err(error) if is_no_topic(&error) => {
            anyhow::bail!(
                "group {group} has no dead letters; gantry dead-letters list shows which groups have"
            )
        }
        scan => scan,
    }
}

fn is_no_topic(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref(), Some(AdminError::Route(RouteError::NoTopic(_))))
}

/// Statistics of a group's dead letters.
#[derive(Debug, Default, PartialEq, Eq)]
struct Summary {
    letters: u64,
    oldest_ms: i64,
    newest_ms: i64,
    /// Number of newest dead letters that `topics` and `sent_again` cover.
    read: u64,
    topics: BTreeSet<String>,
    sent_again: u64,
}

async fn list(routes: &Routes, format: Format) -> anyhow::Result<()> {
    let topics = admin::dead_letters::topics(routes).await?;
    topics
        .failures
        .iter()
        .for_each(|error| output::note(&format!("gantry: {error}; its dead letters are not shown")));
    if topics.has_denied {
        output::note("gantry: dead letters that you may not query are left out");
    }

    let search = Search::start(routes).await?;
    let filled = topics.sizes.values().filter(|size| size.messages > 0);
    let groups = Vec::from_iter(filled.filter_map(|size| size.topic.strip_prefix(DLQ_PREFIX)));
    let mut summaries = Vec::new();
    for some in groups.chunks(CONCURRENT_GROUPS) {
        summaries.extend(pipelined(some, async |group| summary(routes, &search, group).await).await);
    }

    let mut rows = Vec::new();
    for (group, summary) in groups.into_iter().zip(summaries) {
        match summary {
            Ok(summary) => rows.extend(summary.map(|summary| (group, summary))),
            Err(error) => {
                output::note(&format!("gantry: dead letters of group {group}: {}", format_error(&error)))
            }
        }
    }
    warn_without_master(search.without_master());
    match format {
        Format::Json => rows.iter().try_for_each(|(group, summary)| {
            output::json(&json!({
                "group": group, "letters": summary.letters, "oldest_ms": summary.oldest_ms,
                "newest_ms": summary.newest_ms, "read": summary.read, "topics": summary.topics,
                "sent_again": summary.sent_again,
            }))
        })?,
        Format::Text => {
            let header = ["GROUP", "TOPICS", "OLDEST", "NEWEST", "MESSAGES", "RESENT"];
            let rows = rows.iter().map(|(group, summary)| summary.row(group));
            table(header, 4).add_rows(rows).print()?;
        }
    }
    Ok(())
}

impl Summary {
    fn row(&self, group: &str) -> [String; 6] {
        let topics: Vec<&str> = self.topics.iter().map(String::as_str).collect();
        let sent_again = if self.read < self.letters {
            format!("{} of {}", self.sent_again, self.read)
        } else {
            self.sent_again.to_string()
        };
        [
            group.to_owned(),
            topics.join(","),
            time::format(self.oldest_ms),
            time::format(self.newest_ms),
            self.letters.to_string(),
            sent_again,
        ]
    }
}

/// Summarizes a group's dead letters. Returns `None` if none is retained.
async fn summary(routes: &Routes, search: &Search, group: &str) -> anyhow::Result<Option<Summary>> {
    let topic = dlq_topic(group);
    let open = || Scan::start(routes.clone(), &topic, "*");
    let mut scan = open().await?;
    let letters = scan.remaining();
    let Some(oldest) = scan.next().await? else { return Ok(None) };
    let mut newest = open().await?.newest(LIST_SAMPLE_SIZE);
    let mut summary = Summary { letters, oldest_ms: oldest.store_timestamp, ..Summary::default() };
    loop {
        let batch = match newest.up_to(CONCURRENCY).await {
            // The scan has warned about it.
            Err(error) if error.is::<Gap>() => Vec::new(),
            batch => batch?,
        };
        let Some(last) = batch.last() else { return Ok(Some(summary)) };
        summary.newest_ms = last.store_timestamp;
        summary.read += batch.len() as u64;
        summary.topics.extend(batch.iter().filter_map(original_topic).map(str::to_owned));
        let sent = were_resent(search, &batch).await;
        summary.sent_again += sent.iter().filter(|sent| matches!(sent, Ok(true))).count() as u64;
    }
}

async fn show(routes: &Routes, group: &str, max: u32, format: Format) -> anyhow::Result<()> {
    let scan = open(routes, group).await?;
    warn_without_master(routes.get(&dlq_topic(group)).await?.without_master());
    let search = Search::start(routes).await?;
    let all = scan.remaining();
    // The limit applies per queue, so the total may exceed it.
    let mut letters = scan.newest(max).up_to(usize::MAX).await?;
    let letters = letters.split_off(letters.len().saturating_sub(max as usize));
    let mut sent = Vec::new();
    for batch in letters.chunks(CONCURRENCY) {
        sent.extend(were_resent(&search, batch).await);
    }
    let letters: Vec<(ReceivedMessage, Sent)> = letters.into_iter().zip(sent).collect();
    match format {
        Format::Json => {
            letters.iter().try_for_each(|(letter, sent)| output::json(&to_json(group, letter, sent)))?
        }
        Format::Text => {
            let header = ["ID", "TOPIC", "DEAD-LETTERED", "TAG", "KEYS", "RESENT", "FAILED"];
            let rows = letters.iter().map(|(letter, sent)| row(letter, sent));
            table(header, 6).add_rows(rows).print()?;
            output::line(&format!("{} of {all} dead letters of group {group}", letters.len()))?;
        }
    }
    Ok(())
}

type Sent = anyhow::Result<bool>;

async fn were_resent(search: &Search, letters: &[ReceivedMessage]) -> Vec<Sent> {
    pipelined(letters, async |letter| Ok(was_resent(search, letter).await?)).await
}

fn to_json(group: &str, letter: &ReceivedMessage, sent: &Sent) -> serde_json::Value {
    json!({
        "id": letter.id, "group": group, "topic": original_topic(letter), "failed": letter.reconsume_times,
        "given_up_ms": letter.store_timestamp, "sent_ms": letter.born_timestamp, "tag": letter.tag(),
        "keys": letter.property(names::KEYS), "first_offset_id": letter.property(names::ORIGIN_MESSAGE_ID),
        "broker": letter.broker_name, "queue": letter.queue_id, "offset": letter.queue_offset,
        "sent_again": sent.as_ref().ok(), "new_id": copy_id(letter),
    })
}

fn row(letter: &ReceivedMessage, sent: &Sent) -> [String; 7] {
    let property = |name| letter.property(name).unwrap_or_default().to_owned();
    let sent = match sent {
        Ok(true) => "yes",
        Ok(false) => "no",
        Err(_) => "unknown",
    };
    [
        letter.id.clone(),
        original_topic(letter).unwrap_or("unknown").to_owned(),
        time::format(letter.store_timestamp),
        property(names::TAGS),
        property(names::KEYS),
        sent.to_owned(),
        letter.reconsume_times.to_string(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_is_also_named_by_its_topic() {
        assert_eq!(group_name("%DLQ%billing"), Ok("billing".to_owned()));
        assert_eq!(group_name("billing"), Ok("billing".to_owned()));
        assert!(group_name("%DLQ%").is_err());
    }

    #[test]
    fn summary_shows_sample_size_when_partial() {
        let known = |letters| {
            Summary { letters, read: 1_000, sent_again: 7, ..Summary::default() }.row("g")[5].clone()
        };
        assert_eq!([known(1_000), known(1_001)], ["7", "7 of 1000"]);
    }
}
