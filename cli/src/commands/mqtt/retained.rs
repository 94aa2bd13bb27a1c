//! `gantry mqtt retained`: lists or deletes retained messages.

use admin::format::{self, count};
use admin::mqtt::{self, Home, MAX_PAGE};
use admin::record::Record;
use anyhow::{Context, ensure};
use clap::Args;
use client::message::ReceivedMessage;
use client::now_ms;
use serde_json::json;

use crate::commands::consume::body_text;
use crate::confirm::Confirm;
use crate::output::{self, Format};
use crate::storage::progress;
use crate::table::table;

/// Lists or deletes retained messages, sorted by topic name
#[derive(Args)]
#[command(
    after_help = "Examples:\n  gantry mqtt retained\n  gantry mqtt retained 'home/+/state' -o json\n  \
    gantry mqtt retained 'homeassistant/#' --delete"
)]
pub struct Arguments {
    /// An MQTT topic name or filter, in quotes. Unlike no filter, # omits the names that begin with $
    #[arg(value_parser = filter)]
    filter: Option<String>,
    /// Lists at most N messages
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
    max: u32,
    /// Deletes all retained messages that match FILTER. Subscribers are not notified
    #[arg(long, requires = "filter", conflicts_with = "max")]
    delete: bool,
    #[command(flatten)]
    confirm: Confirm,
}

pub async fn run(home: &Home, arguments: &Arguments, format: Format) -> anyhow::Result<()> {
    match arguments.filter.as_deref() {
        Some(filter) if arguments.delete => delete(home, filter, arguments.confirm, format).await,
        filter => list(home, filter, arguments.max, format).await,
    }
}

fn filter(text: &str) -> Result<String, &'static str> {
    if mqtt::is_filter(text) {
        Ok(text.to_owned())
    } else {
        Err(
            "give a topic filter such as 'home/+/state' or 'home/#': + and # are whole levels, and # is the last",
        )
    }
}

async fn list(home: &Home, filter: Option<&str>, max: u32, format: Format) -> anyhow::Result<()> {
    output::stop_when_closed();
    let mut table = table(["NAME", "QOS", "SIZE", "AGE", "PAYLOAD"], 1);
    table.align_left_from(4);
    let (mut listed, mut next) = (0, Some(String::new()));
    while let Some(after) = next.as_ref().filter(|_| listed < max) {
        let page = home.retained(filter, after, max - listed).await?;
        for message in &page.messages {
            match format {
                Format::Json => output::json(&to_json(message))?,
                Format::Text => _ = table.add_row(row(message, now_ms())),
            }
        }
        (listed, next) = (listed + page.messages.len() as u32, page.next);
    }
    match (format, listed, filter) {
        (Format::Json, ..) => {}
        (Format::Text, 0, Some(filter)) => output::line(&no_match(filter))?,
        (Format::Text, 0, None) => output::line("there are no retained messages")?,
        (Format::Text, ..) => table.print()?,
    }
    if let Some(after) = next
        && !home.retained(filter, &after, 1).await?.messages.is_empty()
    {
        output::note(&format!(
            "gantry: there are more than {listed}; raise --max, or give a narrower filter"
        ));
    }
    Ok(())
}

async fn delete(home: &Home, filter: &str, confirm: Confirm, format: Format) -> anyhow::Result<()> {
    let found = home.retained(Some(filter), "", MAX_PAGE).await?;
    let (mut deleted, mut is_complete) = (0, true);
    if let Some(first) = found.messages.first() {
        let warning = format!(
            "this deletes {}{}, starting with {}; new subscribers no longer receive them",
            if found.next.is_some() { "at least " } else { "" },
            messages(found.messages.len() as u64),
            mqtt::name(first).unwrap_or_default()
        );
        confirm.ask(&format!("Delete the retained messages that match {filter}"), &[warning]).await?;
        let bar = progress("{spinner} {pos} retained messages deleted");
        let result = home.delete_retained(filter, &mut deleted, &|count| bar.set_position(count)).await;
        is_complete =
            result.with_context(|| format!("stopped after {}; repeat the command", messages(deleted)))?;
    }
    match format {
        Format::Json => output::json(&json!({ "filter": filter, "deleted": deleted }))?,
        Format::Text if found.messages.is_empty() => output::line(&no_match(filter))?,
        Format::Text => output::line(&format!("{} deleted", messages(deleted)))?,
    }
    ensure!(
        is_complete,
        "clients keep publishing retained messages to {filter}; stop them, and repeat the command"
    );
    Ok(())
}

fn row(message: &ReceivedMessage, now_ms: i64) -> [String; 5] {
    [
        mqtt::name(message).unwrap_or_default().to_owned(),
        mqtt::qos(message).map_or("-".to_owned(), |qos| qos.to_string()),
        format::bytes(message.body.len() as i64),
        format::time(now_ms.saturating_sub(message.born_timestamp).max(0)),
        body_text(&message.body),
    ]
}

fn to_json(message: &ReceivedMessage) -> serde_json::Value {
    // The record's queue and offset are those of its copy in the journal, which users cannot read.
    let record = json!(Record::of(message));
    json!({
        "name": mqtt::name(message), "qos": mqtt::qos(message), "bytes": message.body.len(),
        "published_ms": message.born_timestamp, "expires_ms": mqtt::expires_ms(message),
        "properties": record["properties"], "body": record["body"], "body_hex": record["body_hex"],
    })
}

fn messages(number: u64) -> String {
    count(number as i64, "retained message")
}

fn no_match(filter: &str) -> String {
    format!("no retained message matches {filter:?}")
}
