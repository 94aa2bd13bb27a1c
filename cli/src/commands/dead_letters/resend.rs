//! `gantry dead-letters resend`: resends dead letters in small batches, so that it can be interrupted between them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use admin::parallel::pipelined;
use admin::resend::{Destination, Prepared, Refusal, ResendError, Resender};
use admin::search::Search;
use anyhow::Context;
use clap::Args;
use client::message::ReceivedMessage;
use client::resend::{copy_id, original_topic};
use client::routes::Routes;
use indicatif::{ProgressBar, ProgressStyle};
use protocol::names::dlq_topic;
use serde_json::json;

use super::{CONCURRENCY, group_name, open, were_resent};
use crate::commands::message::resend::{PRODUCER_GROUP, other_receivers};
use crate::confirm::Confirm;
use crate::name_server::warn_without_master;
use crate::output::{self, Format};
use crate::scan::Scan;

/// Above this many dead letters, a progress bar replaces the line per message.
const MAX_LINES: u64 = 20;

#[derive(Args)]
pub struct Resend {
    /// The consumer group
    #[arg(value_parser = group_name)]
    group: String,
    /// The message IDs to resend; by default all messages, oldest first
    #[arg(value_name = "ID")]
    ids: Vec<String>,
    /// Resends at most N messages; repeat the command for the next ones
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    /// Delivers them only to this consumer group; by default every consumer group of the topic receives them
    #[arg(long)]
    group_only: bool,
    /// Resends to this topic even if the original message is not found there; repeatable
    ///
    /// A consumer can store a dead-letter message that names any topic. With access control, the command therefore
    /// skips a message whose original it cannot find in that topic.
    #[arg(long, value_name = "TOPIC", conflicts_with = "group_only")]
    trust_topic: Vec<String>,
    /// Shows what would be sent, and sends nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    confirm: Confirm,
}

/// Source of the dead letters to resend.
enum Letters {
    All(Scan),
    Chosen(Vec<ReceivedMessage>),
}

impl Letters {
    async fn next(&mut self) -> anyhow::Result<Vec<ReceivedMessage>> {
        match self {
            Letters::All(scan) => scan.up_to(CONCURRENCY).await,
            Letters::Chosen(letters) => Ok(letters.drain(..letters.len().min(CONCURRENCY)).collect()),
        }
    }

    fn left(&self) -> u64 {
        match self {
            Letters::All(scan) => scan.remaining(),
            Letters::Chosen(letters) => letters.len() as u64,
        }
    }
}

/// Counts of dead letters by outcome.
#[derive(Debug, Default, PartialEq, Eq)]
struct Totals {
    /// Number resent, by topic.
    sent: BTreeMap<String, u64>,
    sent_before: u64,
    /// Number that cannot be sent, by reason.
    skipped: BTreeMap<String, u64>,
}

impl Resend {
    pub async fn run(&self, routes: &Routes, format: Format) -> anyhow::Result<()> {
        let resender = Resender::start(routes, PRODUCER_GROUP).await?;
        let mut letters = self.letters(routes, &resender.search).await?;
        warn_without_master(routes.get(&dlq_topic(&self.group)).await?.without_master());
        if !self.group_only && !self.dry_run {
            self.confirm_duplicates(routes, &resender).await?;
        }

        let run = Run {
            arguments: self,
            resender,
            lines: format == Format::Json || letters.left() <= MAX_LINES,
            format,
        };
        let progress = progress(letters.left(), run.lines);
        let interrupted = interrupted();
        let mut totals = Totals::default();
        let mut ended = Ok(());
        while ended.is_ok() && !interrupted.load(Ordering::Relaxed) {
            let quota = self.limit.map_or(u64::MAX, |limit| limit.saturating_sub(totals.sent()));
            let batch = if quota > 0 { letters.next().await? } else { Vec::new() };
            if batch.is_empty() {
                break;
            }
            let count = batch.len() as u64;
            ended = run.handle(batch, quota, &mut totals).await;
            progress.inc(count);
        }
        progress.finish_and_clear();
        if format == Format::Text {
            output::lines(&self.summary_text(&totals))?;
        }
        if interrupted.load(Ordering::Relaxed) {
            output::note("gantry: interrupted; the same command continues with the remaining dead letters");
        }
        ended.context("not all messages were resent; repeat the command to continue")?;
        match totals.skipped.values().sum::<u64>() {
            1.. if !self.dry_run && self.group_only => anyhow::bail!(
                "some letters cannot be sent; without --group-only they are resent to all groups of their topic"
            ),
            1.. if !self.dry_run => anyhow::bail!(
                "some letters cannot be sent; gantry message resend ID --to TOPIC sends one to another topic"
            ),
            _ => Ok(()),
        }
    }

    /// Names the other consumer groups that would receive the copies, and asks on a terminal.
    async fn confirm_duplicates(&self, routes: &Routes, resender: &Resender) -> anyhow::Result<()> {
        let mut letters = self.letters(routes, &resender.search).await?;
        let progress = progress(letters.left(), letters.left() <= MAX_LINES);
        let mut topics = BTreeSet::new();
        // The resend itself reports dead letters that cannot be read.
        while let Some(batch) = letters.next().await.ok().filter(|batch| !batch.is_empty()) {
            topics.extend(batch.iter().filter_map(original_topic).map(str::to_owned));
            progress.inc(batch.len() as u64);
        }
        progress.finish_and_clear();

        let group = &self.group;
        let others =
            pipelined(&topics, async |topic| other_receivers(resender, topic, Some(group)).await).await;
        let warnings = others
            .into_iter()
            .flatten()
            .map(|others| format!("{others}; --group-only resends to {group} alone"));
        self.confirm.ask_if_any("Resend to all consumer groups", &Vec::from_iter(warnings)).await
    }

    fn destination<'a>(&'a self, letter: &'a ReceivedMessage) -> Destination<'a> {
        match original_topic(letter) {
            _ if self.group_only => Destination::Group(&self.group),
            Some(topic) if self.trust_topic.iter().any(|trusted| trusted == topic) => {
                Destination::Topic(topic)
            }
            _ => Destination::OriginalTopic,
        }
    }

    async fn letters(&self, routes: &Routes, search: &Search) -> anyhow::Result<Letters> {
        let group = &self.group;
        let all = open(routes, group).await?;
        if self.ids.is_empty() {
            return Ok(Letters::All(all));
        }
        let mut chosen = Vec::new();
        for id in &self.ids {
            let mut found = search.by_id(id, Some(&dlq_topic(group))).await;
            found.messages.retain(|message| message.topic == dlq_topic(group));
            let found = found.into_messages()?;
            if found.is_empty() {
                anyhow::bail!(
                    "group {group} has no dead letter with id {id}; gantry dead-letters show {group} lists them"
                );
            }
            for letter in found {
                if !chosen.contains(&letter) {
                    chosen.push(letter);
                }
            }
        }
        Ok(Letters::Chosen(chosen))
    }

    fn summary_text(&self, totals: &Totals) -> String {
        let sent = if self.dry_run { "would be sent again" } else { "sent again" };
        let plural = if totals.sent() == 1 { "letter" } else { "letters" };
        let mut text = format!("{} dead {plural} of group {} {sent}", totals.sent(), self.group);
        match Vec::from_iter(&totals.sent).as_slice() {
            [] => {}
            [(topic, _)] => text.push_str(&format!(" to topic {topic}")),
            several => {
                let each = several.iter().map(|(topic, count)| format!("{count} to topic {topic}"));
                text.push_str(&format!(" ({})", Vec::from_iter(each).join(", ")));
            }
        }
        if self.group_only && totals.sent() > 0 {
            text.push_str(", for this group only");
        }
        if totals.sent_before > 0 {
            text.push_str(&format!("; {} had been before", totals.sent_before));
        }
        let mut lines = vec![text];
        for (why, count) in &totals.skipped {
            lines.push(format!("{count} cannot be: {why}"));
        }
        if self.dry_run && !self.group_only && totals.sent() > 0 {
            lines.push(
                "every consumer group of the topic receives them, even if it has consumed them".to_owned(),
            );
        }
        output::joined(lines)
    }
}

impl Totals {
    fn sent(&self) -> u64 {
        self.sent.values().sum()
    }

    fn add(&mut self, letter: &ReceivedMessage) {
        let topic = original_topic(letter).unwrap_or_default().to_owned();
        *self.sent.entry(topic).or_default() += 1;
    }
}

struct Run<'a> {
    arguments: &'a Resend,
    resender: Resender,
    /// Whether to print one line per dead letter.
    lines: bool,
    format: Format,
}

impl Run<'_> {
    /// Sends up to `quota` of `letters`, skipping those that were already resent or cannot be sent.
    async fn handle(
        &self,
        letters: Vec<ReceivedMessage>,
        quota: u64,
        totals: &mut Totals,
    ) -> anyhow::Result<()> {
        let Run { arguments, resender, .. } = self;
        let were_resent = were_resent(&resender.search, &letters).await;
        let prepared =
            pipelined(&letters, async |letter| resender.prepare(letter, arguments.destination(letter)).await)
                .await;

        let mut to_send = Vec::new();
        for ((letter, was_resent), prepared) in letters.iter().zip(were_resent).zip(prepared) {
            if was_resent.context("cannot determine whether a dead letter was already resent")? {
                if !arguments.dry_run {
                    admin::resend::mark_resent(&resender.search, letter).await;
                }
                totals.sent_before += 1;
                self.print_result(letter, "sent_before", None)?;
                continue;
            }
            match prepared {
                Ok(prepared) if (to_send.len() as u64) < quota => to_send.push((letter, prepared)),
                Ok(_) => {}
                Err(error) => self.record(letter, Err(error), totals)?,
            }
        }

        // One at a time for a single group, so that an orderly one gets them in their original order.
        for some in to_send.chunks(if arguments.group_only { 1 } else { CONCURRENCY }) {
            let results = pipelined(some, async |(_, prepared)| self.send(prepared).await).await;
            let mut first_failure = Ok(());
            for ((letter, _), result) in some.iter().zip(results) {
                first_failure = first_failure.and(self.record(letter, result, totals));
            }
            first_failure?;
        }
        Ok(())
    }

    async fn send(&self, prepared: &Prepared<'_>) -> Result<(), ResendError> {
        if !self.arguments.dry_run {
            self.resender.send(prepared).await?;
        }
        Ok(())
    }

    /// Counts and prints a result. Fails if the following dead letters should not be tried.
    fn record(
        &self,
        letter: &ReceivedMessage,
        result: Result<(), ResendError>,
        totals: &mut Totals,
    ) -> anyhow::Result<()> {
        let why = match result {
            Ok(()) => {
                totals.add(letter);
                return Ok(self.print_result(
                    letter,
                    if self.arguments.dry_run { "would_be_sent" } else { "sent" },
                    None,
                )?);
            }
            Err(ResendError::Refused(ref why @ Refusal::NoOriginal(ref topic))) => {
                format!("{why}; use --group-only, or --trust-topic {topic} if it belongs there")
            }
            Err(ResendError::Refused(why)) => why.to_string(),
            Err(error) => return Err(error.into()),
        };

        self.print_result(letter, "cannot_be_sent", Some(&why))?;
        *totals.skipped.entry(why).or_default() += 1;
        Ok(())
    }

    fn print_result(&self, letter: &ReceivedMessage, result: &str, why: Option<&str>) -> std::io::Result<()> {
        let (topic, copy) = (original_topic(letter), copy_id(letter));
        match self.format {
            Format::Json => output::json(&json!({
                "id": letter.id, "group": self.arguments.group, "topic": topic, "result": result, "why": why, "new_id": copy,
                "group_only": self.arguments.group_only,
            })),
            Format::Text if self.lines && why.is_none() => {
                let (id, topic) = (&letter.id, topic.unwrap_or("unknown"));
                let words = match result {
                    "sent" => "sent again",
                    "sent_before" => "was sent before",
                    _ => "would be sent again",
                };
                output::line(&format!("{id} {words} to topic {topic} as {copy}"))
            }
            Format::Text => Ok(()),
        }
    }
}

/// Creates the progress bar, which is drawn only on a terminal.
fn progress(letters: u64, hidden: bool) -> ProgressBar {
    if hidden {
        return ProgressBar::hidden();
    }
    let style = ProgressStyle::with_template("{wide_bar} {pos} of {len} messages, {eta} left");
    ProgressBar::new(letters).with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
}

/// Returns a flag that Ctrl-C sets, so that in-flight sends can finish before the command exits.
fn interrupted() -> Arc<AtomicBool> {
    let interrupted = Arc::new(AtomicBool::new(false));
    let flag = interrupted.clone();
    tokio::spawn(async move {
        if tokio::signal::ctrl_c().await.is_ok() {
            flag.store(true, Ordering::Relaxed);
        }
    });
    interrupted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summary_counts_sent_already_sent_and_skipped() {
        let resend = |dry_run| Resend {
            group: "g".to_owned(),
            ids: Vec::new(),
            limit: None,
            group_only: false,
            trust_topic: Vec::new(),
            dry_run,
            confirm: Confirm::default(),
        };
        let counted = |entries: &[(&str, u64)]| -> BTreeMap<String, u64> {
            entries.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect()
        };
        let totals = Totals {
            sent: counted(&[("T", 1)]),
            sent_before: 3,
            skipped: counted(&[("topic U does not exist", 2)]),
        };
        assert_eq!(
            resend(false).summary_text(&totals),
            "1 dead letter of group g sent again to topic T; 3 had been before\n2 cannot be: topic U does not exist"
        );
        assert_eq!(resend(false).summary_text(&Totals::default()), "0 dead letters of group g sent again");
        let several = Totals { sent: counted(&[("T", 2), ("U", 7)]), ..Totals::default() };
        assert_eq!(
            resend(true).summary_text(&several),
            "9 dead letters of group g would be sent again (2 to topic T, 7 to topic U)\n\
             every consumer group of the topic receives them, even if it has consumed them"
        );
    }
}
