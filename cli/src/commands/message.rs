//! `gantry message`: finds individual messages, shows their history, and resends them.

use admin::history::{Doubt, Outcome};
use admin::search::Search;
use clap::{Args, Subcommand};
use client::message::ReceivedMessage;
use client::resend::real_topic;
use protocol::names::{PENDING_TOPICS, is_group_topic};
use serde_json::json;

use crate::expected::warn_if_partial;
use crate::name_server::warn_without_master;
use crate::output::{self, Format};
use crate::table::table;

mod history;
pub mod resend;
mod selector;
mod text;

use history::Part;
use selector::Selector;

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
    /// Shows what happened to a message, in time order, and its state in each consumer group
    ///
    /// Where the brokers have no evidence, the answer is "unknown", with the reason.
    #[command(after_help = "Examples:\n  gantry message history --key order-17")]
    History(Selector),
    /// Shows whether each consumer group of the topic has consumed a message
    ///
    /// Consumers commit their offsets every 5 seconds, so a consumed message can show as not acknowledged for that long.
    #[command(after_help = "Examples:\n  gantry message consumers --key order-17")]
    Consumers(Selector),
    /// Resends a message with the same body, tag, keys and user properties
    ///
    /// Without --group, every consumer group of the topic receives it, including those that have already consumed it.
    /// On a terminal, the command then names them and asks for confirmation.
    #[command(after_help = "Examples:\n  gantry message resend --key order-17 --group billing\n  \
        gantry message resend 7F0000010B2C18B4AAC25A1F3C4D0000 --to orders-replay")]
    Resend {
        #[command(flatten)]
        selector: Selector,
        #[command(flatten)]
        options: resend::Options,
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
    | Command::History(selector)
    | Command::Consumers(selector)
    | Command::Resend { selector, .. }) = &arguments.command;
    let found = selector.find(&routes, &search).await?;
    match &arguments.command {
        Command::Find(_) if format == Format::Json => {
            found.iter().try_for_each(|message| output::json(&text::to_json(message)))?
        }
        Command::Find(_) => {
            let header = ["ID", "STORED", "TOPIC", "TAG", "KEYS", "BROKER", "QUEUE", "OFFSET"];
            table(header, 6).add_rows(found.iter().map(text::row)).print()?;
        }
        Command::Show(_) => show(&search, &found, format).await?,
        Command::History(_) => history::show(&search, &found, Part::All, format).await?,
        Command::Consumers(_) => history::show(&search, &found, Part::Consumers, format).await?,
        Command::Resend { options, .. } => resend::run(&routes, &found, options, format).await?,
    }
    Ok(())
}

async fn show(search: &Search, found: &[ReceivedMessage], format: Format) -> anyhow::Result<()> {
    for (index, record) in found.iter().enumerate() {
        let outcome = outcome(search, record).await;
        if format == Format::Json {
            let mut shown = text::to_json(record);
            if let Some(outcome) = outcome {
                shown["outcome"] = json!(outcome.name());
            }
            output::json(&shown)?;
        } else {
            let separator = if index > 0 { "\n" } else { "" };
            output::lines(&format!("{separator}{}", text::details(record, outcome)))?;
        }
    }
    Ok(())
}

/// Returns what became of a half or scheduled message, which its record does not show.
async fn outcome(search: &Search, record: &ReceivedMessage) -> Option<Outcome> {
    if !PENDING_TOPICS.contains(&record.topic.as_str()) || real_topic(record).is_some_and(is_group_topic) {
        return None;
    }
    let history = admin::history::history(search, record).await;
    Some(history.map_or(Outcome::Unknown(Doubt::IncompleteSearch), |history| history.outcome))
}
