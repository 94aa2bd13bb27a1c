//! `gantry mqtt sessions` and `gantry mqtt session`.

use std::time::Duration;

use admin::format::{self, count};
use admin::mqtt::{Home, session_expires_ms, session_json, state_json};
use anyhow::{Context, bail, ensure};
use clap::{Args, Subcommand};
use client::now_ms;
use protocol::mqtt::{NEVER_EXPIRES_S, SessionKey, SessionState, SessionSummary};
use serde_json::json;

use super::{or_dash, print_fields};
use crate::confirm::Confirm;
use crate::output::{self, Format};
use crate::table::table;
use crate::time;

/// Maximum number of users that an error lists.
const MAX_NAMED_USERS: usize = 10;

/// Lists sessions, sorted by client ID
///
/// SUBSCRIPTIONS and IN FLIGHT count what the brokers store. Of a session that ends with its connection, they store only
/// shared subscriptions.
#[derive(Args)]
#[command(
    after_help = "Examples:\n  gantry mqtt sessions\n  gantry mqtt sessions sensor- --max 5000 -o json"
)]
pub struct List {
    /// Lists only the client IDs that begin with this text
    prefix: Option<String>,
    /// Lists at most N sessions
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
    max: u32,
}

#[derive(Subcommand)]
pub enum Command {
    /// Shows the subscriptions, in-flight deliveries, will and expiry of a session
    #[command(after_help = "Examples:\n  gantry mqtt session describe sensor-17")]
    Describe(Selection),
    /// Deletes a session with its subscriptions and its undelivered messages
    ///
    /// A connected client is disconnected, and its will is published. The client can connect again, with a new session.
    #[command(after_help = "Examples:\n  gantry mqtt session delete sensor-17\n  \
        gantry mqtt session delete sensor-17 --session-user plant-a --yes")]
    Delete {
        #[command(flatten)]
        selection: Selection,
        #[command(flatten)]
        confirm: Confirm,
    },
    /// Deletes the sessions whose clients have been offline for some time, with their undelivered messages
    #[command(after_help = "Examples:\n  gantry mqtt session prune --offline-for 30d")]
    Prune {
        /// How long a client must have been offline, such as 36h or 30d
        #[arg(long, value_name = "DURATION", value_parser = time::duration)]
        offline_for: Duration,
        #[command(flatten)]
        confirm: Confirm,
    },
}

#[derive(Args)]
pub struct Selection {
    /// The MQTT client ID
    client_id: String,
    /// The user that owns the session, if several have that client ID; '' for a session without a user
    #[arg(long, value_name = "NAME")]
    session_user: Option<String>,
}

pub async fn list(home: &Home, arguments: &List, format: Format) -> anyhow::Result<()> {
    output::stop_when_closed();
    let (prefix, now) = (arguments.prefix.as_deref().unwrap_or_default(), now_ms());
    let header = ["CLIENT ID", "USER", "STATE", "WILL", "FOR", "EXPIRES IN", "SUBSCRIPTIONS", "IN FLIGHT"];
    let (mut table, mut listed, mut after) = (table(header, 4), 0, None);
    let has_more = loop {
        let page = home.sessions(prefix, after, arguments.max - listed).await?;
        for session in &page.sessions {
            match format {
                Format::Json => output::json(&session_json(session))?,
                Format::Text => _ = table.add_row(row(session, now)),
            }
        }
        listed += page.sessions.len() as u32;
        after = page.sessions.last().map(|last| last.key.clone());
        if !page.has_more || after.is_none() || listed >= arguments.max {
            break page.has_more;
        }
    };
    match (format, listed) {
        (Format::Json, _) => {}
        (Format::Text, 0) if prefix.is_empty() => output::line("there are no MQTT sessions")?,
        (Format::Text, 0) => output::line(&format!("no client ID begins with {prefix:?}"))?,
        (Format::Text, _) => table.print()?,
    }
    if has_more {
        output::note(&format!("gantry: there are more than {listed}; raise --max, or give a longer prefix"));
    }
    Ok(())
}

pub async fn run(home: &Home, command: &Command, format: Format) -> anyhow::Result<()> {
    match command {
        Command::Describe(selection) => describe(home, &find(home, selection).await?, format).await,
        Command::Delete { selection, confirm } => {
            delete(home, &find(home, selection).await?, *confirm, format).await
        }
        Command::Prune { offline_for, confirm } => {
            super::prune::run(home, *offline_for, *confirm, format).await
        }
    }
}

async fn find(home: &Home, selection: &Selection) -> anyhow::Result<SessionSummary> {
    let Selection { client_id, session_user } = selection;
    let mut found = home.find_sessions(client_id, session_user.as_deref()).await?;
    if found.len() > 1 {
        let users = Vec::from_iter(found.iter().take(MAX_NAMED_USERS).map(|it| format!("{:?}", it.key.user)));
        bail!(
            "several users have a session with client ID {client_id:?}, among them {}; select one with --session-user",
            users.join(", ")
        );
    }
    let key = SessionKey { client_id: client_id.clone(), user: session_user.clone().unwrap_or_default() };
    found.pop().with_context(|| missing(&key))
}

async fn describe(home: &Home, session: &SessionSummary, format: Format) -> anyhow::Result<()> {
    let state = home.session(&session.key).await?.with_context(|| missing(&session.key))?;
    if format == Format::Json {
        return Ok(output::json(&state_json(session, &state))?);
    }
    let interval = format::time(i64::from(session.expiry_s) * 1_000);
    let expires = match session_expires_ms(session) {
        Some(ms) => time::format(ms),
        None if session.expiry_s == 0 => "with its connection".to_owned(),
        None if session.expiry_s == NEVER_EXPIRES_S => "never".to_owned(),
        None => format!("{interval} after its connection ends"),
    };
    print_fields(&[
        ("client ID", session.key.client_id.clone()),
        ("user", or_dash(&session.key.user)),
        ("state", format!("{} since {}", connection(session), time::format(session.changed_ms))),
        ("expires", expires),
        ("will", or_dash(session.will.as_deref().unwrap_or_default())),
        ("awaiting PUBREL", count(state.unreleased.len() as i64, "QoS 2 message") + " from the client"),
    ])?;
    print_tables(&state)?;
    if session.expiry_s == 0 {
        output::note(
            "gantry: of a session that ends with its connection, brokers store only shared subscriptions",
        );
    }
    Ok(())
}

fn print_tables(state: &SessionState) -> std::io::Result<()> {
    if !state.subscriptions.is_empty() {
        let mut table = table(["SUBSCRIPTION", "QOS", "OPTIONS"], 3);
        for it in &state.subscriptions {
            let options = [
                it.no_local.then(|| "No Local".to_owned()),
                it.retain_as_published.then(|| "Retain As Published".to_owned()),
                it.id.map(|id| format!("identifier {id}")),
                it.share.as_ref().map(|share| format!("consumer group {}", share.group)),
            ];
            let options = Vec::from_iter(options.into_iter().flatten()).join(", ");
            table.add_row([it.filter.clone(), it.qos.to_string(), or_dash(&options)]);
        }
        output::lines(&format!("\n{table}"))?;
    }
    if !state.in_flight.is_empty() {
        let mut table = table(["PACKET IN FLIGHT", "QOS", "AWAITS", "BROKER", "LOG POSITION"], 4);
        for it in &state.in_flight {
            let (awaits, offset) =
                (admin::mqtt::awaited_packet(it).to_owned(), it.location.offset.to_string());
            table.add_row([it.packet_id.to_string(), it.qos.to_string(), awaits, it.broker.clone(), offset]);
        }
        output::lines(&format!("\n{table}"))?;
    }
    Ok(())
}

async fn delete(
    home: &Home,
    session: &SessionSummary,
    confirm: Confirm,
    format: Format,
) -> anyhow::Result<()> {
    let (key, name) = (&session.key, label(&session.key));
    let warnings = [
        Some(format!(
            "deleting {name} deletes {}, and the client does not receive the messages that wait for it",
            count(session.subscriptions.into(), "stored subscription")
        )),
        session.is_connected.then(|| "its client is connected, and is disconnected".to_owned()),
        session.will.as_ref().map(|will| format!("its will is published to {will}")),
    ];
    confirm.ask(&format!("Delete {name}"), &Vec::from_iter(warnings.into_iter().flatten())).await?;
    ensure!(home.delete_session(key).await?, missing(key));
    match format {
        Format::Text => output::line(&format!("{name} deleted"))?,
        Format::Json => {
            output::json(&json!({ "client_id": key.client_id, "user": key.user, "result": "deleted" }))?
        }
    }
    Ok(())
}

fn row(session: &SessionSummary, now_ms: i64) -> [String; 8] {
    let no_time = if session.expiry_s == NEVER_EXPIRES_S { "never" } else { "-" };
    [
        session.key.client_id.clone(),
        or_dash(&session.key.user),
        connection(session).to_owned(),
        or_dash(session.will.as_deref().unwrap_or_default()),
        format::time((now_ms - session.changed_ms).max(0)),
        session_expires_ms(session).map_or(no_time.to_owned(), |ms| format::time((ms - now_ms).max(0))),
        session.subscriptions.to_string(),
        session.in_flight.to_string(),
    ]
}

fn connection(session: &SessionSummary) -> &'static str {
    if session.is_connected { "connected" } else { "offline" }
}

fn label(SessionKey { client_id, user }: &SessionKey) -> String {
    let owner = if user.is_empty() { String::new() } else { format!(" of user {user}") };
    format!("MQTT session {client_id:?}{owner}")
}

fn missing(key: &SessionKey) -> String {
    format!("{} does not exist; gantry mqtt sessions lists those that do", label(key))
}
