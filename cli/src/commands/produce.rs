//! `gantry produce`: sends messages sequentially and prints where each was stored.

use std::time::{Duration, Instant};

use clap::Args;
use client::broker::Durability;
use client::message::Message;
use client::producer::{Producer, ProducerOptions, Receipt};
use protocol::properties::names;
use serde_json::json;

use crate::name_server::wait_until_known;
use crate::output::{self, Format};
use crate::{target, time};

/// Above this many messages, text output shows only the total.
const MAX_LINES: u64 = 20;

/// Sends messages to a topic.
#[derive(Args)]
pub struct Arguments {
    /// The topic
    topic: String,
    /// How many messages
    #[arg(long, value_name = "N", default_value_t = 1)]
    count: u64,
    /// The message body; n in braces is replaced by the message number, from 1
    #[arg(long, value_name = "TEXT", default_value = "message {n}")]
    body: String,
    /// Fills each message to this many bytes, instead of a text
    #[arg(long, value_name = "BYTES", conflicts_with = "body", value_parser = clap::value_parser!(u32).range(0..=64 << 20))]
    size: Option<u32>,
    /// The tag, which consumers can filter by
    #[arg(long, value_name = "TAG")]
    tag: Option<String>,
    /// A key to look the messages up by; can be repeated
    #[arg(long = "key", value_name = "KEY")]
    keys: Vec<String>,
    /// A user property; can be repeated
    #[arg(long = "property", value_name = "NAME=VALUE", value_parser = property)]
    properties: Vec<(String, String)>,
    /// Delivers each message this long after it was sent: 30s, 90m, 2h, 3d
    #[arg(long, value_name = "DURATION", value_parser = time::duration)]
    delay: Option<Duration>,
    /// Delivers the messages at this time, in UTC: 2027-01-31T09:00:00Z
    #[arg(long, value_name = "TIME", conflicts_with = "delay", value_parser = time)]
    deliver_at: Option<i64>,
    #[command(flatten)]
    target: target::Arguments,
    /// Output format: text, or one JSON object per message
    #[arg(long, value_enum, default_value_t = Format::Text)]
    output: Format,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let options = ProducerOptions { group: "gantry-produce".to_owned(), ..ProducerOptions::default() };
    let routes = arguments.target.routes().await?;
    let producer = Producer::new(routes.clone(), options);
    let started = Instant::now();
    for number in 1..=arguments.count {
        let receipt = producer.send(&message(arguments, number)).await?;
        report(arguments, &receipt)?;
    }
    let seconds = started.elapsed().as_secs_f64();
    if arguments.count > 0 {
        // The first message may have auto-created the topic.
        wait_until_known(&routes, &arguments.topic).await?;
    }
    if arguments.output == Format::Text && arguments.count > 1 {
        let rate = arguments.count as f64 / seconds.max(0.001);
        output::line(&format!("{} messages in {seconds:.2} s, {rate:.0} per second", arguments.count))?;
    }
    Ok(())
}

fn message(arguments: &Arguments, number: u64) -> Message {
    let body = match arguments.size {
        Some(size) => vec![b'x'; size as usize],
        None => arguments.body.replace("{n}", &number.to_string()).into_bytes(),
    };
    let delay_ms = arguments.delay.map(|delay| i64::try_from(delay.as_millis()).unwrap_or(i64::MAX));
    let times = [(names::TIMER_DELAY_MS, delay_ms), (names::TIMER_DELIVER_MS, arguments.deliver_at)];
    let time = times.into_iter().find_map(|(name, ms)| Some((name.to_owned(), ms?.to_string())));
    Message {
        tag: arguments.tag.clone(),
        keys: arguments.keys.clone(),
        properties: arguments.properties.iter().cloned().chain(time).collect(),
        ..Message::new(&arguments.topic, body)
    }
}

fn report(arguments: &Arguments, receipt: &Receipt) -> std::io::Result<()> {
    let Receipt { id, broker_name, sent } = receipt;
    let caveat = match sent.durability {
        Durability::AsConfigured => None,
        Durability::FlushDiskTimeout => Some("not on disk in time"),
        Durability::FlushReplicaTimeout => Some("not on the replicas in time"),
        Durability::NoReplica => Some("there is no replica"),
    };
    match arguments.output {
        Format::Json => output::json(&json!({
            "id": id, "broker": broker_name, "queue": sent.queue_id, "offset": sent.queue_offset,
            "stored": true, "but": caveat,
        })),
        Format::Text if arguments.count <= MAX_LINES || caveat.is_some() => {
            let caveat = caveat.map(|caveat| format!(", but {caveat}")).unwrap_or_default();
            let (queue, offset) = (sent.queue_id, sent.queue_offset);
            // A timer message gets its queue offset when it is delivered.
            let place = match arguments.delay.is_some() || arguments.deliver_at.is_some() {
                true => format!("for queue {queue}"),
                false => format!("queue {queue} at {offset}"),
            };
            output::line(&format!("stored {id} in {broker_name} {place}{caveat}"))
        }
        Format::Text => Ok(()),
    }
}

fn time(text: &str) -> Result<i64, &'static str> {
    let time = client::format::parse_utc(text);
    time.ok_or("must be a time in UTC, as 2027-01-31T09:00:00Z; for a duration use --delay")
}

fn property(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err("must be NAME=VALUE".to_owned()),
    }
}
