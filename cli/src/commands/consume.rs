//! `gantry consume`: shows the messages of a topic. It commits no offsets and takes no queue away from a
//! real consumer.

use clap::{Args, ValueEnum};
use client::consumer::{Consumer, ConsumerOptions, Start};
use client::format::one_line;
use client::groups::TOOLS_GROUP;
use client::message::ReceivedMessage;
use client::routes::Routes;
use protocol::properties::names;
use serde_json::{Map, Value, json};

use crate::expected::warn_if_partial;
use crate::name_server::{find_topic, warn_without_master};
use crate::output::{self, Format};
use crate::scan::Scan;
use crate::{target, time};

/// Maximum number of body characters in text output.
const MAX_BODY_CHARS: usize = 300;

/// Shows the messages of a topic; offsets of consumer groups stay as they are.
#[derive(Args)]
pub struct Arguments {
    /// The topic
    topic: String,
    /// Exits after this many messages
    #[arg(long, value_name = "N")]
    count: Option<u64>,
    /// Where to begin; latest waits for new messages, as --follow does
    #[arg(long, value_enum, default_value_t = From::Earliest)]
    from: From,
    /// Waits for new messages at the end, until Ctrl-C
    #[arg(long)]
    follow: bool,
    /// Only messages with one of these tags, joined by ||
    #[arg(long, value_name = "TAGS", default_value = "*")]
    tags: String,
    #[command(flatten)]
    target: target::Arguments,
    /// Output format: text, or one JSON object per message
    #[arg(long, value_enum, default_value_t = Format::Text)]
    output: Format,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum From {
    Earliest,
    Latest,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    if arguments.count == Some(0) {
        return Ok(());
    }
    let routes = arguments.target.routes().await?;
    warn_if_partial(&arguments.target, &routes).await;
    find_topic(&routes, &arguments.topic).await?;
    warn_without_master(routes.get(&arguments.topic).await?.without_master());
    if arguments.follow || arguments.from == From::Latest {
        tokio::select! {
            followed = follow(arguments, routes) => followed,
            interrupted = tokio::signal::ctrl_c() => Ok(interrupted?),
        }
    } else {
        scan(arguments, routes).await
    }
}

/// Prints the existing messages of all queues, ordered by store time.
async fn scan(arguments: &Arguments, routes: Routes) -> anyhow::Result<()> {
    let mut scan = Scan::start(routes, &arguments.topic, &arguments.tags).await?;
    let mut shown = 0;
    while let Some(message) = scan.next().await? {
        show(&message, arguments.output)?;
        shown += 1;
        if arguments.count == Some(shown) {
            return Ok(());
        }
    }
    if arguments.output == Format::Text {
        output::note(&format!(
            "end of topic {} after {shown} messages; --follow waits for more",
            arguments.topic
        ));
    }
    Ok(())
}

async fn follow(arguments: &Arguments, routes: Routes) -> anyhow::Result<()> {
    let start = match arguments.from {
        From::Earliest => Start::First,
        From::Latest => Start::Last,
    };
    let options = ConsumerOptions {
        tags: arguments.tags.clone(),
        start,
        ..ConsumerOptions::new(TOOLS_GROUP, &arguments.topic)
    };
    let mut consumer = Consumer::start(routes, options).await?;
    let mut left = arguments.count;
    loop {
        let batch = match consumer.next().await {
            Ok(batch) => batch,
            // The consumer retries by itself.
            Err(error) => {
                output::note(&format!("gantry: {error}"));
                continue;
            }
        };
        for message in batch {
            show(&message, arguments.output)?;
            left = left.map(|left| left - 1);
            if left == Some(0) {
                return Ok(());
            }
        }
    }
}

fn show(message: &ReceivedMessage, format: Format) -> std::io::Result<()> {
    match format {
        Format::Text => output::line(&text(message)),
        Format::Json => output::json(&to_json(message)),
    }
}

fn text(message: &ReceivedMessage) -> String {
    let ReceivedMessage { broker_name, queue_id, queue_offset, .. } = message;
    let tag = message.tag().map(|tag| format!("  tag={tag}")).unwrap_or_default();
    let keys = message.property(names::KEYS).map(|keys| format!("  keys={keys}")).unwrap_or_default();
    let stored = time::format(message.store_timestamp);
    let damage = message.damage.map(|problem| format!("  (as stored: {problem})")).unwrap_or_default();
    format!(
        "{stored}  {broker_name} queue {queue_id} at {queue_offset}{tag}{keys}  {}{damage}",
        body_text(&message.body)
    )
}

/// Formats a body as one line, with control characters escaped and long text truncated.
fn body_text(body: &[u8]) -> String {
    let Ok(text) = std::str::from_utf8(body) else { return format!("({} bytes)", body.len()) };
    let mut shown = one_line(&String::from_iter(text.chars().take(MAX_BODY_CHARS)));
    if text.chars().count() > MAX_BODY_CHARS {
        shown.push_str(&format!("... ({} bytes)", body.len()));
    }
    shown
}

/// Converts a message for JSON output.
pub fn to_json(message: &ReceivedMessage) -> Value {
    let properties: Map<String, Value> =
        message.properties.iter().map(|(name, value)| (name.clone(), Value::from(value.as_str()))).collect();
    let body = std::str::from_utf8(&message.body).ok();
    let hex: Option<String> =
        body.is_none().then(|| message.body.iter().map(|byte| format!("{byte:02x}")).collect());
    let mut shown = json!({
        "id": message.id, "topic": message.topic, "broker": message.broker_name, "queue": message.queue_id,
        "offset": message.queue_offset, "born_ms": message.born_timestamp, "stored_ms": message.store_timestamp,
        "born_host": message.born_host, "reconsumed": message.reconsume_times, "properties": properties,
        "body": body, "body_hex": hex,
    });
    if let Some(problem) = message.damage {
        shown["damage"] = json!(problem);
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn body_is_escaped_and_truncated_to_one_line() {
        let cases: [(&[u8], &str); 4] = [
            ("grüß dich".as_bytes(), "grüß dich"),
            (b"a\nb\x1b[31m", "a\\nb\\u{1b}[31m"),
            (&[0xff, 0xfe], "(2 bytes)"),
            (b"", ""),
        ];
        for (body, expected) in cases {
            assert_eq!(body_text(body), expected);
        }
        assert_eq!(body_text(&[b'x'; 301]), format!("{}... (301 bytes)", "x".repeat(300)));
    }
}
