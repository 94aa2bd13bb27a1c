//! `gantry consume`: prints the messages of a topic. It commits no offsets and takes no queue away from a
//! real consumer.

use std::io;

use admin::format::count;
use admin::groups::TOOLS_GROUP;
use admin::queue_reader::Gap;
use admin::record::Record;
use clap::{Args, ValueEnum};
use client::consumer::{Consumer, ConsumerOptions, Start};
use client::message::ReceivedMessage;
use client::routes::Routes;
use indicatif::{ProgressBar, ProgressStyle};
use protocol::properties::names;

use crate::exit::{self, Failure};
use crate::expected::warn_if_partial;
use crate::name_server::{find_topic, warn_without_master};
use crate::scan::Scan;
use crate::time::{self, Time};
use crate::{output, target};

/// Maximum number of body characters in text output.
const MAX_BODY_CHARS: usize = 300;

const EXAMPLES: &str = "\
Examples:
  gantry consume orders --last 10 --follow
  gantry consume orders --since 1h30m --tag created
  gantry consume orders -o raw | jq .id
  # Save one binary body
  gantry consume images --queue 0 --offset 17 --count 1 -o raw --no-newline > logo.png
  # Export a topic; gantry produce --format json imports it
  gantry consume orders -o json > orders.jsonl";

/// Prints the messages of a topic, without changing the offsets of any consumer group.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Arguments {
    /// The topic
    topic: String,
    /// Exits after N messages
    #[arg(long, value_name = "N")]
    count: Option<u64>,
    /// Where to start; latest implies --follow
    #[arg(long, value_enum, default_value_t = From::Earliest, conflicts_with_all = ["since", "offset", "last"])]
    from: From,
    /// Starts at this store time: 2026-11-21T13:27:45+08:00 (UTC without a zone), epoch milliseconds, or a duration
    /// ago such as 1h30m
    #[arg(long, value_name = "TIME", value_parser = time::past)]
    since: Option<Time>,
    /// Stops after this store time; same forms as --since
    #[arg(long, value_name = "TIME", value_parser = time::past, conflicts_with = "follow")]
    until: Option<Time>,
    /// Starts with the last N matching messages of the topic
    #[arg(long, value_name = "N")]
    last: Option<u32>,
    /// Reads only the queues with this ID
    #[arg(long, value_name = "N")]
    queue: Option<i32>,
    /// Reads only the queues of this broker group
    #[arg(long, value_name = "NAME")]
    broker: Option<String>,
    /// Starts at this offset of --queue
    #[arg(long, value_name = "N", requires = "queue", conflicts_with_all = ["since", "last"])]
    offset: Option<i64>,
    /// Waits for new messages at the end, until Ctrl-C
    #[arg(long)]
    follow: bool,
    /// Prints only messages with one of these tags; repeat the flag, or join them with ||
    #[arg(long, visible_alias = "tag", value_name = "TAGS", default_value = "*")]
    tags: Vec<String>,
    /// Output format
    #[arg(short, long, value_enum, default_value_t = Format::Text)]
    output: Format,
    /// Omits the line feed after each body of --output raw
    #[arg(long)]
    no_newline: bool,
    #[command(flatten)]
    target: target::Arguments,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum From {
    Earliest,
    Latest,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Format {
    /// One line per message, with the start of its body
    Text,
    /// One JSON object per message, which gantry produce --format json reads back
    Json,
    /// Each body and a line feed; control characters are escaped only on a terminal
    Raw,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    arguments.check()?;
    if arguments.count == Some(0) {
        return Ok(());
    }
    output::stop_when_closed();
    let routes = arguments.target.routes().await?;
    warn_if_partial(&arguments.target, &routes).await;
    find_topic(&routes, &arguments.topic).await?;
    warn_without_master(routes.get(&arguments.topic).await?.without_master());
    let mut printer = Printer { arguments, printed: 0 };
    if arguments.follow || arguments.from == From::Latest {
        return tokio::select! {
            followed = follow(&mut printer, routes) => followed,
            interrupted = tokio::signal::ctrl_c() => Ok(interrupted?),
        };
    }
    printer.print_all(&mut arguments.scan(routes).await?).await?;
    if arguments.output == Format::Text && !printer.is_done() && arguments.until.is_none() {
        let (topic, printed) = (&arguments.topic, count(printer.printed as i64, "message"));
        output::note(&format!("end of topic {topic} after {printed}; --follow waits for more"));
    }
    Ok(())
}

impl Arguments {
    /// Rejects flags that would have no effect, and prints how times were understood.
    fn check(&self) -> anyhow::Result<()> {
        let usage = |text| Err(Failure::with_status(2, text));
        self.since.iter().for_each(|time| time.announce("--since"));
        self.until.iter().for_each(|time| time.announce("--until"));
        match (&self.since, &self.until) {
            _ if self.no_newline && self.output != Format::Raw => usage("--no-newline needs --output raw"),
            (_, Some(_)) if self.from == From::Latest => usage("--until cannot be used with --from latest"),
            (Some(since), Some(until)) if since.ms > until.ms => usage("--since is later than --until"),
            _ => Ok(()),
        }
    }

    fn subscription(&self) -> String {
        self.tags.join(" || ")
    }

    fn selects_queues(&self) -> bool {
        self.queue.is_some() || self.broker.is_some()
    }

    /// Starts a scan of the existing messages that the flags select.
    async fn scan(&self, routes: Routes) -> anyhow::Result<Scan> {
        let mut scan = Scan::start(routes, &self.topic, &self.subscription()).await?;
        scan.select(self.broker.as_deref(), self.queue)?;
        if let Some(offset) = self.offset {
            scan.seek(offset)?;
        }
        let ms = |time: &Option<Time>| time.as_ref().map(|time| time.ms);
        scan.between(ms(&self.since), ms(&self.until)).await?;
        if let Some(count) = self.last.or((self.from == From::Latest).then_some(0)) {
            scan.keep_last(count).await?;
        }
        Ok(scan)
    }
}

async fn follow(printer: &mut Printer<'_>, routes: Routes) -> anyhow::Result<()> {
    let arguments = printer.arguments;
    let mut options = ConsumerOptions {
        tags: arguments.subscription(),
        start: if arguments.from == From::Latest { Start::Last } else { Start::First },
        only_given_queues: arguments.selects_queues(),
        ..ConsumerOptions::new(TOOLS_GROUP, &arguments.topic)
    };
    // A scan needs every broker group to respond, so it runs only if a flag needs it.
    if arguments.selects_queues() || arguments.since.is_some() || arguments.last.is_some() {
        let mut scan = arguments.scan(routes.clone()).await?;
        match printer.print_all(&mut scan).await {
            // The scan has warned, and the consumer continues with the messages that were not replicated yet.
            Err(error) if error.is::<Gap>() => {}
            printed => printed?,
        }
        options.offsets = scan.end_offsets();
    }
    let mut consumer = Consumer::start(routes, options).await?;
    while !printer.is_done() {
        match consumer.next().await {
            Ok(batch) => batch.iter().try_for_each(|message| printer.print(message))?,
            // The consumer retries by itself.
            Err(error) => exit::print_error(&error.into()),
        }
    }
    Ok(())
}

/// Prints messages up to `--count`.
struct Printer<'a> {
    arguments: &'a Arguments,
    printed: u64,
}

impl Printer<'_> {
    fn is_done(&self) -> bool {
        self.arguments.count == Some(self.printed)
    }

    async fn print_all(&mut self, scan: &mut Scan) -> anyhow::Result<()> {
        let total = scan.remaining();
        let progress = progress(total);
        while !self.is_done()
            && let Some(message) = scan.next().await?
        {
            self.print(&message)?;
            progress.set_position(total.saturating_sub(scan.remaining()));
        }
        progress.finish_and_clear();
        Ok(())
    }

    fn print(&mut self, message: &ReceivedMessage) -> io::Result<()> {
        let is_early = self.arguments.since.as_ref().is_some_and(|since| message.store_timestamp < since.ms);
        if self.is_done() || is_early {
            return Ok(());
        }
        self.printed += 1;
        match self.arguments.output {
            Format::Text => output::line(&text(message)),
            Format::Json => output::json(&Record::of(message)),
            Format::Raw => {
                if let Some(problem) = message.damage {
                    output::note(&format!(
                        "gantry: warning: message {} is printed as stored: {problem}",
                        message.id
                    ));
                }
                let newline: &[u8] = if self.arguments.no_newline { b"" } else { b"\n" };
                output::raw(&[&message.body, newline].concat())
            }
        }
    }
}

/// Creates a progress bar for an export to a file. The reader of a pipe may be writing to the terminal itself.
fn progress(messages: u64) -> ProgressBar {
    if !std::fs::metadata("/dev/stdout").is_ok_and(|stdout| stdout.is_file()) {
        return ProgressBar::hidden();
    }
    let style = ProgressStyle::with_template("{wide_bar} {pos} of {len} messages, {eta} left");
    ProgressBar::new(messages).with_style(style.expect("the template is a constant"))
}

fn text(message: &ReceivedMessage) -> String {
    let ReceivedMessage { broker_name, queue_id, queue_offset, .. } = message;
    let name = admin::mqtt::name(message).map(|name| format!("  mqtt={name}")).unwrap_or_default();
    let tag = message.tag().map(|tag| format!("  tag={tag}")).unwrap_or_default();
    let keys = message.property(names::KEYS).map(|keys| format!("  keys={keys}")).unwrap_or_default();
    let stored = time::format(message.store_timestamp);
    let damage = message.damage.map(|problem| format!("  (as stored: {problem})")).unwrap_or_default();
    format!(
        "{stored}  {broker_name} queue {queue_id} at {queue_offset}{name}{tag}{keys}  {}{damage}",
        body_text(&message.body)
    )
}

/// Returns the start of a body, or only its size if it is binary.
pub fn body_text(body: &[u8]) -> String {
    let Ok(text) = std::str::from_utf8(body) else { return format!("({} bytes)", body.len()) };
    match text.char_indices().nth(MAX_BODY_CHARS) {
        Some((end, _)) => format!("{}... ({} bytes)", &text[..end], body.len()),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_body_is_truncated_and_binary_body_is_counted() {
        let cases: [(&[u8], &str); 3] =
            [("grüß dich".as_bytes(), "grüß dich"), (&[0xff, 0xfe], "(2 bytes)"), (b"", "")];
        for (body, expected) in cases {
            assert_eq!(body_text(body), expected);
        }
        assert_eq!(body_text(&[b'x'; 301]), format!("{}... (301 bytes)", "x".repeat(300)));
    }
}
