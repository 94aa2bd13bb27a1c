//! `gantry produce`: sends messages from flags, a file or standard input.

use std::ffi::OsString;
use std::io::IsTerminal;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use client::message::{Message, unique_key};
use client::producer::{Producer, ProducerOptions};
use protocol::properties::names;

use crate::exit::{self, Failure};
use crate::name_server::wait_until_known;
use crate::output::{self, Format};
use crate::target;
use crate::time::{self, Time};

mod input;
mod report;
mod sender;
mod stdin;

use input::{Input, InputFormat, Item};
use report::Report;
use sender::Sender;

const SAMPLE_BODY: &str = "message {n}";
/// Longer than a broker waits for its disk and its slaves, so that a slow send is not stored twice.
const SEND_TIMEOUT: Duration = Duration::from_secs(10);

const EXAMPLES: &str = "\
Examples:
  gantry produce orders --body '{\"id\":17}' --tag created --key order-17
  gantry produce orders --count 100
  # One message per line
  gantry produce orders --file orders.jsonl
  cat orders.jsonl | gantry produce orders --file -
  # One binary message
  gantry produce images --file logo.png --format whole
  # Copy a topic, with tags, keys and properties
  gantry consume orders -o json | gantry produce orders-copy --file - --format json";

/// Sends messages to a topic, from --body, a file or standard input.
///
/// Without --file, --body, --size and --count, the command sends the lines that a shell pipes into it, or else the
/// sample "message 1". It does not read the input of a calling script or function, so use --file - in those.
///
/// Messages with the same property __SHARDINGKEY go to the same queue. On a topic with a fixed queue list, they wait up
/// to 30 seconds while that queue is unavailable.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Arguments {
    /// The topic
    topic: String,
    /// Reads the messages from this file; - is standard input
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["body", "size", "count"])]
    file: Option<PathBuf>,
    /// How the input is divided into messages [default: lines]
    #[arg(long, value_enum, conflicts_with_all = ["body", "size", "count"])]
    format: Option<InputFormat>,
    /// Skips the first N lines of the input, to resume after an error
    #[arg(long, value_name = "N", conflicts_with_all = ["body", "size", "count"])]
    skip_lines: Option<u64>,
    /// Gives the messages of --format json new message IDs; by default they keep their IDs
    #[arg(long, requires = "format")]
    new_ids: bool,
    /// The message body
    #[arg(long, value_name = "TEXT")]
    body: Option<OsString>,
    /// Sends N messages, and replaces n in braces in the body with the message number, from 1 [default: 1]
    #[arg(long, value_name = "N")]
    count: Option<u64>,
    /// Sends a generated body of this size
    #[arg(long, value_name = "BYTES", conflicts_with = "body", value_parser = clap::value_parser!(u32).range(0..=64 << 20))]
    size: Option<u32>,
    /// The tag, which consumers can filter by
    #[arg(long, visible_alias = "tags", value_name = "TAG")]
    tag: Option<String>,
    /// A key to find the messages by; repeatable. RocketMQ splits keys at spaces
    #[arg(long = "key", alias = "keys", value_name = "KEY")]
    keys: Vec<String>,
    /// A user property; repeatable
    #[arg(long = "property", value_name = "NAME=VALUE", value_parser = property)]
    properties: Vec<(String, String)>,
    /// Sends all messages to this queue, so that they are consumed in order
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(0..))]
    queue: Option<i32>,
    /// The broker group of --queue, if the topic is on several
    #[arg(long, value_name = "NAME", requires = "queue")]
    broker: Option<String>,
    /// Delivers each message this long after it was sent: 30s, 1h30m, 3d
    #[arg(long, value_name = "DURATION", value_parser = time::duration)]
    delay: Option<Duration>,
    /// Delivers the messages at this time: 2027-01-31T09:00:00+08:00 (UTC without a zone), or epoch milliseconds
    #[arg(long, value_name = "TIME", conflicts_with = "delay", value_parser = delivery_time)]
    deliver_at: Option<Time>,
    /// Output format: text, or one JSON object per message
    #[arg(short, long, value_enum, default_value_t = Format::Text)]
    output: Format,
    #[command(flatten)]
    target: target::Arguments,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    arguments.check()?;
    let input = match arguments.input_path().await {
        Some(path) => Some(Input::open(path, arguments)?),
        None => None,
    };
    let group = "gantry-produce".to_owned();
    let options = ProducerOptions { group, timeout: SEND_TIMEOUT, ..ProducerOptions::default() };
    let routes = arguments.target.routes().await?;
    if arguments.count == Some(0) {
        return Ok(());
    }
    let queue = arguments.queue.map(|id| (arguments.broker.as_deref(), id));
    let sender = Sender::start(Producer::new(routes.clone(), options), &arguments.topic, queue).await?;
    let mut report = Report::new(arguments, input.as_ref());
    let sent = match input {
        Some(input) => send_input(arguments, input, &sender, &mut report).await,
        None => send_generated(arguments, &sender, &mut report).await,
    };
    report.finish(sent.is_ok())?;
    if let Err(stop) = sent {
        let Some(progress) = report.describe_progress(&stop) else { return Err(stop.error) };
        exit::print_error(&stop.error);
        return Err(Failure::with_status(1, progress));
    }
    if report.stored() > 0 {
        // The first message may have auto-created the topic.
        wait_until_known(&routes, &arguments.topic).await?;
    }
    Ok(())
}

/// Why sending ended early.
struct Stop {
    /// The first line of the input, or the first message number, that is not known to be stored.
    line: u64,
    /// The number of stored messages that come after `line`.
    stored_later: u64,
    error: anyhow::Error,
}

impl Stop {
    fn at(line: u64, error: impl Into<anyhow::Error>) -> Stop {
        Stop { line, stored_later: 0, error: error.into() }
    }
}

/// Sends the input chunk by chunk. Ctrl-C takes effect between chunks, so that the position is known.
async fn send_input(
    arguments: &Arguments,
    input: Input,
    sender: &Sender,
    report: &mut Report,
) -> Result<(), Stop> {
    let name = input.name().to_owned();
    let mut next_line = arguments.skip_lines.unwrap_or(0) + 1;
    let mut chunks = input.read_ahead();
    let mut interrupted = std::pin::pin!(tokio::signal::ctrl_c());
    loop {
        let chunk = tokio::select! {
            biased;
            Ok(()) = &mut interrupted => return Err(Stop::at(next_line, anyhow::anyhow!("interrupted"))),
            chunk = chunks.recv() => chunk,
        };
        let Some(chunk) = chunk else { return Ok(()) };
        let in_input = |stop: Stop| match arguments.format {
            Some(InputFormat::Whole) => Stop { error: stop.error.context(name.clone()), ..stop },
            _ => Stop { error: stop.error.context(format!("line {} of {name}", stop.line)), ..stop },
        };
        let mut chunk = chunk.map_err(in_input)?;
        chunk.items.iter_mut().for_each(|item| arguments.apply_to(&mut item.message));
        report.read(&chunk);
        next_line = chunk.last_line + 1;
        let (stored, failure) = sender.send(chunk.items).await;
        let printed = report.add(stored);
        failure.map_or(Ok(()), |stop| Err(in_input(stop)))?;
        printed.map_err(|error| Stop::at(next_line, error))?;
    }
}

/// Sends the messages of `--body`, `--size` and `--count` one at a time, to the queues in turn.
async fn send_generated(arguments: &Arguments, sender: &Sender, report: &mut Report) -> Result<(), Stop> {
    for number in 1..=arguments.count.unwrap_or(1) {
        let mut message = Message::new(&arguments.topic, arguments.generate_body(number));
        arguments.apply_to(&mut message);
        let (stored, failure) =
            sender.send(vec![Item { line: number, id: unique_key(), message, source: None }]).await;
        report.add(stored).map_err(|error| Stop::at(number + 1, error))?;
        failure.map_or(Ok(()), Err)?;
    }
    if arguments.generates() && stdin::has_unread_pipe() {
        output::note(
            "gantry: warning: standard input was not sent, because --body, --size or --count is given; \
             use --file - instead to send it",
        );
    }
    Ok(())
}

impl Arguments {
    /// Rejects flags that would have no effect, and warns about values that probably mean something else.
    fn check(&self) -> anyhow::Result<()> {
        if self.new_ids && self.format != Some(InputFormat::Json) {
            return Err(Failure::with_status(
                2,
                "--new-ids needs --format json; other messages always get new IDs",
            ));
        }
        if self.skip_lines.is_some() && self.format == Some(InputFormat::Whole) {
            return Err(Failure::with_status(2, "--skip-lines cannot be used with --format whole"));
        }
        if let Some(time) = &self.deliver_at {
            time.announce("--deliver-at");
        }
        for key in self.keys.iter().filter(|key| key.trim().contains(' ')) {
            let (words, joined) =
                (key.split_whitespace().count(), Vec::from_iter(key.split_whitespace()).join("-"));
            output::note(&format!(
                "gantry: warning: RocketMQ splits keys at spaces, so --key '{key}' is {words} keys; for one key, write {joined}"
            ));
        }
        let body = self.body.as_ref().and_then(|body| body.to_str()).unwrap_or_default();
        if body.contains("{n}") && self.count.is_none() {
            output::note(
                "gantry: {n} in the body is sent as it is; with --count it becomes the message number",
            );
        }
        let file = body.strip_prefix('@').filter(|path| Path::new(path).is_file());
        if let Some(file) = file.or((body == "-").then_some(body)) {
            output::note(&format!(
                "gantry: warning: --body sends the text '{body}' itself; to send the content, use --file {file} --format whole"
            ));
        }
        Ok(())
    }

    fn generates(&self) -> bool {
        self.body.is_some() || self.size.is_some() || self.count.is_some()
    }

    /// Returns the file to read, `-` for standard input, or `None` if the messages are generated.
    async fn input_path(&self) -> Option<&Path> {
        let is_requested = self.format.is_some() || self.skip_lines.is_some();
        match &self.file {
            Some(path) => Some(path),
            None if self.generates() => None,
            None => (is_requested || stdin::has_input().await).then_some(Path::new("-")),
        }
    }

    fn generate_body(&self, number: u64) -> Vec<u8> {
        match (self.size, &self.body) {
            (Some(size), _) => vec![b'x'; size as usize],
            (None, None) => SAMPLE_BODY.replace("{n}", &number.to_string()).into_bytes(),
            (None, Some(body)) => match body.to_str().filter(|_| self.count.is_some()) {
                Some(template) => template.replace("{n}", &number.to_string()).into_bytes(),
                None => body.as_bytes().to_vec(),
            },
        }
    }

    /// Adds the tag, keys, properties and delay of the flags. They replace those of an imported message.
    fn apply_to(&self, message: &mut Message) {
        if self.tag.is_some() {
            message.tag.clone_from(&self.tag);
        }
        if !self.keys.is_empty() {
            message.keys.clone_from(&self.keys);
        }
        let delay_ms = self.delay.map(|delay| i64::try_from(delay.as_millis()).unwrap_or(i64::MAX));
        let deliver_ms = self.deliver_at.as_ref().map(|time| time.ms);
        let times = [(names::TIMER_DELAY_MS, delay_ms), (names::TIMER_DELIVER_MS, deliver_ms)];
        let time = times.into_iter().find_map(|(name, ms)| Some((name.to_owned(), ms?.to_string())));
        message.properties.retain(|(name, _)| self.properties.iter().all(|(given, _)| given != name));
        message.properties.extend(self.properties.iter().cloned().chain(time));
    }

    /// Returns whether a progress display would overwrite other output on the terminal.
    fn prints_to_terminal(&self) -> bool {
        self.output == Format::Json && std::io::stdout().is_terminal()
    }
}

fn delivery_time(text: &str) -> Result<Time, String> {
    time::absolute(text).map_err(|problem| format!("{problem}; for a duration use --delay"))
}

fn property(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err("must be NAME=VALUE".to_owned()),
    }
}
