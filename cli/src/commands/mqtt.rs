//! `gantry mqtt`: shows and deletes MQTT sessions and retained messages.

use admin::broker_groups::broker_groups;
use admin::format::bytes;
use admin::mqtt::{Home, HomeError, find_home, status_json};
use anyhow::{bail, ensure};
use clap::{Args, Subcommand};

use crate::expected::unregistered_groups;
use crate::output::{self, Format};
use crate::target;

mod prune;
mod retained;
mod sessions;

const NO_STATE: &str = "there is no MQTT state: no MQTT client has connected to a gateway yet";

/// Shows and deletes MQTT sessions and retained messages.
///
/// One broker group, the home group, stores them. The commands need its master.
#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
    /// Reads this broker group, such as a former home group, instead of the one that the gateways use
    #[arg(long, value_name = "NAME", global = true)]
    broker: Option<String>,
    /// Output format
    #[arg(short, long, value_enum, default_value_t = Format::Text, global = true)]
    output: Format,
    #[command(flatten)]
    target: target::Arguments,
}

#[derive(Subcommand)]
enum Command {
    /// Shows the home group, and counts its sessions and retained messages
    #[command(after_help = "Examples:\n  gantry mqtt status")]
    Status,
    Sessions(sessions::List),
    /// Shows or deletes one session
    #[command(subcommand)]
    Session(sessions::Command),
    Retained(retained::Arguments),
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let (home, format) = (home(arguments).await?, arguments.output);
    match (&arguments.command, &home) {
        (Command::Status, home) => status(home.as_ref(), format),
        (Command::Sessions(list), Some(home)) => sessions::list(home, list, format).await,
        (Command::Session(command), Some(home)) => sessions::run(home, command, format).await,
        (Command::Retained(retained), Some(home)) => retained::run(home, retained, format).await,
        (Command::Session(_), None) => bail!(NO_STATE),
        (Command::Sessions(_) | Command::Retained(_), None) => {
            output::note(&format!("gantry: {NO_STATE}"));
            Ok(())
        }
    }
}

/// Returns the home group, or `None` if the cluster certainly has no MQTT state.
async fn home(arguments: &Arguments) -> anyhow::Result<Option<Home>> {
    let routes = arguments.target.routes().await?;
    let mut groups = broker_groups(&routes).await?;
    if let Some(name) = &arguments.broker {
        let known = Vec::from_iter(groups.iter().map(|group| group.name.as_str())).join(", ");
        groups.retain(|group| group.name == *name);
        ensure!(
            !groups.is_empty(),
            "--broker {name}: no such broker group is registered; there are: {known}"
        );
    }
    let home = match find_home(routes.connections(), &groups).await {
        Err(error @ HomeError::Several(_)) => bail!("{error}; select one with --broker"),
        found => found?,
    };
    if let Some(name) = &arguments.broker {
        ensure!(
            home.is_some(),
            "--broker {name}: it has no MQTT state; omit --broker to find the home group"
        );
        return Ok(home);
    }
    // Gateways that hold a lease prove that this is the home group, whatever is missing.
    let mut unknown = match &home {
        Some(home) if home.status.gateways > 0 => Vec::new(),
        _ => unregistered_groups(&arguments.target, &routes).await,
    };
    unknown.extend(home.iter().flat_map(|home| home.unknown.clone()));
    let unknown = unknown.join(", ");
    let Some(home) = home else {
        return if unknown.is_empty() { Ok(None) } else { Err(HomeError::NoMaster(unknown).into()) };
    };
    if !unknown.is_empty() {
        output::note(&format!(
            "gantry: no gateway uses the MQTT state in {}, and {unknown} cannot be queried; see gantry status",
            home.group.name
        ));
    }
    for name in &home.former {
        output::note(&format!(
            "gantry: {name} has MQTT state that no gateway uses; --broker {name} selects it"
        ));
    }
    Ok(Some(home))
}

fn status(home: Option<&Home>, format: Format) -> anyhow::Result<()> {
    let name = home.map(|home| home.group.name.as_str());
    let status = home.map(|home| home.status.clone()).unwrap_or_default();
    let offline = status.sessions.saturating_sub(status.connected);
    match (format, name) {
        (Format::Json, _) => output::json(&status_json(name, &status))?,
        (Format::Text, None) => output::line(NO_STATE)?,
        (Format::Text, Some(name)) => print_fields(&[
            ("home group", name.to_owned()),
            ("gateways", status.gateways.to_string()),
            (
                "sessions",
                format!(
                    "{} connected, {offline} offline; {}",
                    status.connected,
                    bytes(status.session_bytes as i64)
                ),
            ),
            ("retained messages", format!("{}; {}", status.retained, bytes(status.retained_bytes as i64))),
            ("shared subscriptions", status.shares.to_string()),
            ("topics", or_dash(&status.topics.join(", "))),
        ])?,
    }
    Ok(())
}

fn print_fields(fields: &[(&str, String)]) -> std::io::Result<()> {
    fields.iter().try_for_each(|(name, value)| output::line(&format!("{name:<21} {value}")))
}

fn or_dash(text: &str) -> String {
    if text.is_empty() { "-" } else { text }.to_owned()
}
