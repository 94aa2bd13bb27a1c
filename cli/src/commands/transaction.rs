//! `gantry transaction`: shows and ends open transactions, and those that a broker has discarded.

use std::collections::BTreeMap;

use admin::format;
use admin::history::{Outcome, distinct_messages, history};
use admin::search::Search;
use admin::transactions::{DiscardedTransaction, Open, Transactions};
use anyhow::bail;
use clap::{Args, Subcommand};
use client::now_ms;
use client::routes::Routes;
use protocol::bodies::open_transactions::{OpenTransaction, OpenTransactionsOfGroup};
use protocol::properties::names;
use protocol::requests::DecideTransaction;
use serde_json::{Value, json};

use crate::confirm::Confirm;
use crate::expected::warn_if_partial;
use crate::output::{self, Format};
use crate::table::table;
use crate::{target, time};

/// Maximum number of transactions scanned per broker group.
const MAX_SCANNED: usize = 10_000;

/// Shows open and discarded transactions, and checks, commits or rolls back one.
#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    target: target::Arguments,
    /// Output format
    #[arg(short, long, value_enum, default_value_t = Format::Text, global = true)]
    output: Format,
}

#[derive(Subcommand)]
enum Command {
    /// Counts the transactions of each producer group, or lists those of one, oldest first
    #[command(after_help = "Examples:\n  gantry transaction list\n  \
        gantry transaction list checkout --count 10")]
    List {
        /// The producer group whose transactions are listed
        group: Option<String>,
        /// Lists at most N transactions
        #[arg(long, value_name = "N", default_value_t = 50, requires = "group")]
        count: usize,
    },
    /// Shows the details of a transaction
    #[command(after_help = "Examples:\n  gantry transaction describe 7F0000010B2C18B4AAC25A1F3C4D0000")]
    Describe {
        /// The message ID, or the offset message ID of the half message
        id: String,
    },
    /// Sends a status check to the producer now; reopens the transaction if it was discarded
    #[command(after_help = "Examples:\n  gantry transaction check 7F0000010B2C18B4AAC25A1F3C4D0000")]
    Check {
        /// The message ID, or the offset message ID of the half message
        id: String,
    },
    /// Delivers the message of an open or discarded transaction, in place of its producer
    ///
    /// First make sure that the producer's local transaction has committed. On a terminal, asks for confirmation.
    #[command(after_help = "Examples:\n  gantry transaction commit 7F0000010B2C18B4AAC25A1F3C4D0000")]
    Commit(Decision),
    /// Cancels the message of an open or discarded transaction, in place of its producer
    ///
    /// First make sure that the producer's local transaction can no longer commit. Asks for confirmation, and needs
    /// --yes without a terminal.
    #[command(after_help = "Examples:\n  gantry transaction rollback 7F0000010B2C18B4AAC25A1F3C4D0000")]
    Rollback(Decision),
}

#[derive(Args)]
struct Decision {
    /// The message ID, or the offset message ID of the half message
    id: String,
    #[command(flatten)]
    confirm: Confirm,
}

/// How an administrator ends a transaction.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Resolution {
    Commit,
    RollBack,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let format = arguments.output;
    let routes = arguments.target.routes().await?;
    warn_if_partial(&arguments.target, &routes).await;
    let transactions = Transactions::new(routes.clone());
    match &arguments.command {
        Command::List { group: None, .. } => count_all(&transactions, format).await,
        Command::List { group: Some(group), count } => list(&transactions, group, *count, format).await,
        Command::Describe { id } => describe(&routes, &transactions, id, format).await,
        Command::Check { id } => check(&routes, &transactions, id, format).await,
        Command::Commit(decision) => {
            decide(&routes, &transactions, decision, Resolution::Commit, format).await
        }
        Command::Rollback(decision) => {
            decide(&routes, &transactions, decision, Resolution::RollBack, format).await
        }
    }
}

/// A transaction and its current state.
struct Transaction {
    broker_name: String,
    state: State,
}

enum State {
    Open { transaction: OpenTransaction, check_max: i64, producers: i64 },
    Discarded(DiscardedTransaction),
}

/// Fields common to open and discarded transactions.
struct TransactionInfo<'a> {
    offset_msg_id: &'a str,
    msg_id: &'a str,
    producer_group: &'a str,
    topic: &'a str,
    /// Unix time in milliseconds.
    since: i64,
}

impl Transaction {
    fn info(&self) -> TransactionInfo<'_> {
        match &self.state {
            State::Open { transaction, .. } => TransactionInfo {
                offset_msg_id: &transaction.offset_msg_id,
                msg_id: &transaction.msg_id,
                producer_group: &transaction.producer_group,
                topic: &transaction.topic,
                since: transaction.stored_at,
            },
            State::Discarded(transaction) => TransactionInfo {
                offset_msg_id: &transaction.offset_msg_id,
                msg_id: &transaction.msg_id,
                producer_group: &transaction.producer_group,
                topic: &transaction.topic,
                since: transaction.born_at,
            },
        }
    }

    fn has_id(&self, id: &str) -> bool {
        let info = self.info();
        [info.offset_msg_id, info.msg_id]
            .iter()
            .any(|known| !known.is_empty() && known.eq_ignore_ascii_case(id))
    }

    fn is_open(&self) -> bool {
        matches!(self.state, State::Open { .. })
    }

    fn json(&self) -> Value {
        let info = self.info();
        let mut shown = json!({
            "id": info.msg_id, "half_message": info.offset_msg_id, "producer_group": info.producer_group,
            "topic": info.topic, "broker": self.broker_name, "since_ms": info.since,
        });
        match &self.state {
            State::Open { transaction, check_max, producers } => {
                shown["state"] = json!("open");
                shown["asked"] = json!(transaction.asked);
                shown["check_max"] = json!(check_max);
                shown["next_check_ms"] = json!(transaction.next_check);
                shown["producers"] = json!(producers);
            }
            State::Discarded(transaction) => {
                shown["state"] = json!("given up");
                shown["given_up_ms"] = json!(transaction.discarded_at);
            }
        }
        shown
    }

    /// Describes the transaction's state.
    fn state(&self, now_ms: i64) -> String {
        match &self.state {
            State::Open { transaction, check_max, producers: 0 } => {
                format!(
                    "open, checked {} times; no producer is connected",
                    checks(transaction.asked, *check_max)
                )
            }
            State::Open { transaction, check_max, .. } => {
                format!(
                    "open, checked {} times, again in {}",
                    checks(transaction.asked, *check_max),
                    until(transaction.next_check, now_ms)
                )
            }
            State::Discarded(transaction) => {
                format!("discarded {} ago", since(transaction.discarded_at, now_ms))
            }
        }
    }
}

/// Returns the transactions up to the scan limit: open ones first, oldest first. Warns about broker groups whose open
/// transactions are unknown.
async fn find(transactions: &Transactions, group: Option<&str>) -> anyhow::Result<Vec<Transaction>> {
    let open = transactions.open(group, MAX_SCANNED).await?;
    unknown_warnings(&open).iter().for_each(|note| output::note(&format!("gantry: {note}")));
    let mut found = Vec::new();
    for (broker_name, open) in open {
        let Open::Known(known) = open else { continue };
        for transaction in known.halves {
            let producers = known.groups.get(&transaction.producer_group).map_or(0, |group| group.producers);
            let state = State::Open { transaction, check_max: known.check_max, producers };
            found.push(Transaction { broker_name: broker_name.clone(), state });
        }
    }
    found.sort_by_key(|transaction| transaction.info().since);
    for (broker_name, discarded) in transactions.discarded(MAX_SCANNED).await? {
        let wanted = discarded
            .into_iter()
            .filter(|transaction| group.is_none_or(|group| transaction.producer_group == group));
        found.extend(wanted.map(|transaction| Transaction {
            broker_name: broker_name.clone(),
            state: State::Discarded(transaction),
        }));
    }
    Ok(found)
}

/// Returns a warning for each broker group whose open transactions are unknown.
fn unknown_warnings(open: &BTreeMap<String, Open>) -> Vec<String> {
    let note = |(name, open): (&String, &Open)| match open {
        Open::Known(_) | Open::AtMost(0) => None,
        Open::AtMost(max) => Some(format!(
            "{name} does not say which transactions are open, at most {max} are: its broker is older than this command, \
             or a Java broker"
        )),
        Open::NoMaster => Some(format!(
            "no master is registered for {name}: only it knows which transactions are open, and they wait for it"
        )),
    };
    open.iter().filter_map(note).collect()
}

async fn count_all(transactions: &Transactions, format: Format) -> anyhow::Result<()> {
    let open = transactions.open(None, 0).await?;
    unknown_warnings(&open).iter().for_each(|note| output::note(&format!("gantry: {note}")));
    let mut rows: BTreeMap<(String, String), (OpenTransactionsOfGroup, i64, i64)> = BTreeMap::new();
    for (broker, open) in open {
        let Open::Known(known) = open else { continue };
        for (group, counted) in known.groups {
            rows.insert((group, broker.clone()), (counted, known.check_max, 0));
        }
    }
    for (broker, discarded) in transactions.discarded(MAX_SCANNED).await? {
        for transaction in discarded {
            rows.entry((transaction.producer_group, broker.clone())).or_default().2 += 1;
        }
    }
    let now = now_ms();
    match format {
        Format::Json => rows.iter().try_for_each(|((group, broker), (open, check_max, discarded))| {
            output::json(&json!({
                "producer_group": group, "broker": broker, "open": open.open, "given_up": discarded,
                "oldest_ms": (open.open > 0).then_some(open.stored_at), "asked": open.asked, "check_max": check_max,
                "next_check_ms": (open.open > 0).then_some(open.next_check), "producers": open.producers,
            }))
        })?,
        Format::Text if rows.is_empty() => output::line("no transaction is open, and none was discarded")?,
        Format::Text => {
            let header =
                ["PRODUCER GROUP", "BROKER", "OPEN", "OLDEST", "CHECKS", "NEXT CHECK", "PRODUCERS", "DISCARDED"];
            let mut table = table(header, 2);
            for ((group, broker), (open, check_max, discarded)) in &rows {
                let of_open = |text: String| if open.open > 0 { text } else { "-".to_owned() };
                table.add_row([
                    group.clone(),
                    broker.clone(),
                    open.open.to_string(),
                    of_open(since(open.stored_at, now)),
                    of_open(checks(open.asked, *check_max)),
                    of_open(if open.producers > 0 { until(open.next_check, now) } else { "-".to_owned() }),
                    of_open(open.producers.to_string()),
                    discarded.to_string(),
                ]);
            }
            table.print()?;
            output::line("gantry transaction list GROUP shows those of a producer group")?;
        }
    }
    Ok(())
}

async fn list(transactions: &Transactions, group: &str, count: usize, format: Format) -> anyhow::Result<()> {
    let found = find(transactions, Some(group)).await?;
    let shown = &found[..count.min(found.len())];
    match format {
        Format::Json => shown.iter().try_for_each(|transaction| output::json(&transaction.json()))?,
        Format::Text if found.is_empty() => {
            output::line(&format!(
                "no transaction of producer group {group} is open, and none was discarded"
            ))?;
        }
        Format::Text => {
            let now = now_ms();
            let mut table = table(["HALF MESSAGE", "TOPIC", "BROKER", "AGE", "STATE"], 5);
            for transaction in shown {
                let info = transaction.info();
                let row = [
                    info.offset_msg_id,
                    info.topic,
                    &transaction.broker_name,
                    &since(info.since, now),
                    &transaction.state(now),
                ];
                table.add_row(row);
            }
            table.print()?;
            if shown.len() < found.len() {
                output::line(&format!("{} more; --count shows them", found.len() - shown.len()))?;
            }
            output::line(
                "gantry transaction check ID asks a producer now; gantry transaction commit ID or rollback ID decides without one",
            )?;
        }
    }
    Ok(())
}

/// Returns an open or discarded transaction. For any other, the error has its outcome.
async fn find_one(routes: &Routes, transactions: &Transactions, id: &str) -> anyhow::Result<Transaction> {
    // Open transactions come first, because a discarded one may have been reopened.
    let listed = match find(transactions, None).await?.into_iter().find(|transaction| transaction.has_id(id))
    {
        Some(open) if open.is_open() => return Ok(open),
        other => other,
    };

    let search = Search::start(routes).await?;
    let records = search.by_id(id, None).await.messages;
    let outcome = match distinct_messages(&records).first() {
        Some(record) => Some(history(&search, record).await?.outcome),
        None => None,
    };

    // The transactions of other producer groups may have used up the scan limit.
    let group = records.iter().find_map(|record| record.property(names::PRODUCER_GROUP));
    if outcome == Some(Outcome::Open) && group.is_some() {
        let of_group = find(transactions, group).await?;
        if let Some(open) = of_group.into_iter().find(|it| it.is_open() && it.has_id(id)) {
            return Ok(open);
        }
    }

    let details = format!("gantry message history {id} has the details");
    match (listed, outcome) {
        (Some(_), Some(Outcome::Stored)) => {
            bail!("transaction {id} was committed since it was discarded; {details}")
        }
        (Some(discarded), outcome) if outcome != Some(Outcome::RolledBack) => Ok(discarded),
        (_, Some(outcome)) => bail!("the message of transaction {id} is {outcome}; {details}"),
        (_, None) => bail!(
            "no transaction {id} is open or was discarded, and no message with this id is found; gantry transaction \
             list shows those that there are"
        ),
    }
}

async fn describe(
    routes: &Routes,
    transactions: &Transactions,
    id: &str,
    format: Format,
) -> anyhow::Result<()> {
    let found = find_one(routes, transactions, id).await?;
    let message = transactions.message(&found.broker_name, found.info().offset_msg_id).await?;
    let property = |name| message.as_ref().and_then(|message| message.property(name));
    if format == Format::Json {
        let mut shown = found.json();
        shown["keys"] = json!(property(names::KEYS));
        shown["tag"] = json!(property(names::TAGS));
        shown["born_host"] = json!(message.as_ref().map(|message| message.born_host));
        shown["bytes"] = json!(message.as_ref().map(|message| message.body.len()));
        return Ok(output::json(&shown)?);
    }
    let (info, now) = (found.info(), now_ms());
    let mut lines = vec![
        ("transaction", info.msg_id.to_owned()),
        ("half message", format!("{} on {}", info.offset_msg_id, found.broker_name)),
        ("state", found.state(now)),
        ("producer group", info.producer_group.to_owned()),
        ("topic", info.topic.to_owned()),
        ("sent", format!("{}, {} ago", time::format(info.since), since(info.since, now))),
    ];
    lines.extend(property(names::KEYS).map(|keys| ("keys", keys.to_owned())));
    lines.extend(property(names::TAGS).map(|tag| ("tag", tag.to_owned())));
    if let Some(message) = &message {
        lines.push(("producer", message.born_host.to_string()));
        lines.push(("content", format::bytes(message.body.len() as i64)));
    }
    Ok(lines.iter().try_for_each(|(name, value)| output::line(&format!("{name:<15} {value}")))?)
}

async fn check(routes: &Routes, transactions: &Transactions, id: &str, format: Format) -> anyhow::Result<()> {
    let found = find_one(routes, transactions, id).await?;
    let info = found.info();
    let was_open = found.is_open();
    ensure_undelivered(transactions, &found).await?;

    transactions.resume(&found.broker_name, info.offset_msg_id).await?;
    match format {
        Format::Json => output::json(&json!({
            "id": info.msg_id, "half_message": info.offset_msg_id, "broker": found.broker_name,
            "result": if was_open { "asked" } else { "open again" },
        }))?,
        Format::Text if was_open => output::line(&format!("status check requested for transaction {id}"))?,
        Format::Text => {
            output::line(&format!("transaction {id} is open again; status check requested"))?;
        }
    }
    if matches!(found.state, State::Open { producers: 0, .. }) {
        output::note(&format!(
            "gantry: no producer of group {} is connected to {}: the check is sent when one connects",
            info.producer_group, found.broker_name
        ));
    }
    Ok(())
}

async fn decide(
    routes: &Routes,
    transactions: &Transactions,
    Decision { id, confirm }: &Decision,
    resolution: Resolution,
    format: Format,
) -> anyhow::Result<()> {
    let found = find_one(routes, transactions, id).await?;
    // The scan of all producer groups may end before it reaches this one.
    for group in [None, Some(found.info().producer_group)] {
        ensure_unambiguous(transactions, group, id).await?;
    }
    ensure_undelivered(transactions, &found).await?;

    let info = found.info();
    let subject = format!("the message of producer group {} for topic {}", info.producer_group, info.topic);
    let result = match resolution {
        Resolution::Commit => {
            let warning = format!("{subject} is delivered, even if its producer has rolled back");
            confirm.ask(&format!("Commit transaction {id}"), &[warning]).await?;
            "committed"
        }
        Resolution::RollBack => {
            let warning = format!("{subject} is never delivered, even if its producer has committed");
            confirm.require(&format!("Roll back transaction {id}"), warning).await?;
            "rolled back"
        }
    };

    let header = DecideTransaction {
        msg_id: info.offset_msg_id.into(),
        transaction_id: Some(info.msg_id.into()),
        commit: resolution == Resolution::Commit,
    };
    transactions.decide(&found.broker_name, &header).await?;
    match format {
        Format::Json => output::json(&json!({
            "id": info.msg_id, "half_message": info.offset_msg_id, "broker": found.broker_name, "result": result,
        }))?,
        Format::Text => output::line(&format!("transaction {id} is {result}"))?,
    }
    Ok(())
}

/// Fails if several open half messages have an id. An application that sends one message object again keeps its id, so
/// they may be different transactions.
async fn ensure_unambiguous(
    transactions: &Transactions,
    group: Option<&str>,
    id: &str,
) -> anyhow::Result<()> {
    let open = transactions.open(group, MAX_SCANNED).await?;
    let halves = open.values().flat_map(|open| match open {
        Open::Known(known) => &known.halves[..],
        Open::AtMost(_) | Open::NoMaster => &[],
    });
    let named = halves.filter(|half| !half.msg_id.is_empty() && half.msg_id.eq_ignore_ascii_case(id));

    if let [first, second, ..] = &Vec::from_iter(named)[..] {
        bail!(
            "several open half messages have the id {id}, such as {} and {}; name one of them. The copies that a \
             client's retry stored earlier end with it",
            first.offset_msg_id,
            second.offset_msg_id
        );
    }
    Ok(())
}

/// Fails for a discarded transaction that was reopened and committed. Reopening it again would deliver its message twice.
async fn ensure_undelivered(transactions: &Transactions, found: &Transaction) -> anyhow::Result<()> {
    let TransactionInfo { msg_id, topic, .. } = found.info();
    if found.is_open() || msg_id.is_empty() {
        return Ok(());
    }

    if transactions.is_delivered(&found.broker_name, topic, msg_id).await? {
        bail!("transaction {msg_id} was committed since it was discarded: topic {topic} has its message");
    }
    Ok(())
}

/// Formats a number of checks, with the limit if there is one.
fn checks(count: i64, check_max: i64) -> String {
    if check_max > 0 { format!("{count} of {check_max}") } else { count.to_string() }
}

fn since(ms: i64, now_ms: i64) -> String {
    format::time((now_ms - ms).max(0))
}

fn until(ms: i64, now_ms: i64) -> String {
    format::time((ms - now_ms).max(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transaction_matches_its_id_or_half_message_id() {
        let transaction = OpenTransaction {
            msg_id: "AC10".to_owned(),
            offset_msg_id: "7F00".to_owned(),
            asked: 2,
            next_check: 5_000,
            ..OpenTransaction::default()
        };
        let found = |producers| Transaction {
            broker_name: "b".to_owned(),
            state: State::Open { transaction: transaction.clone(), check_max: 15, producers },
        };
        assert_eq!(["ac10", "7f00", "7F", ""].map(|id| found(1).has_id(id)), [true, true, false, false]);
        assert_eq!(found(1).state(2_000), "open, checked 2 of 15 times, again in 3.0 s");
        assert_eq!(found(0).state(2_000), "open, checked 2 of 15 times; no producer is connected");
        assert_eq!(checks(16, 0), "16");
        let discarded =
            State::Discarded(DiscardedTransaction { discarded_at: 1_000, ..DiscardedTransaction::default() });
        let found = Transaction { broker_name: "b".to_owned(), state: discarded };
        assert_eq!((found.state(61_000), found.has_id("")), ("discarded 1 m 0 s ago".to_owned(), false));
    }

    #[test]
    fn unknown_transactions_are_reported_with_a_reason() {
        let open = [
            ("a", Open::Known(Default::default())),
            ("b", Open::AtMost(7)),
            ("c", Open::NoMaster),
            ("d", Open::AtMost(0)),
        ];
        let notes = unknown_warnings(&open.map(|(name, open)| (name.to_owned(), open)).into());
        assert_eq!(notes.len(), 2);
        assert!(
            notes[0].starts_with("b does not say which transactions are open, at most 7 are"),
            "{}",
            notes[0]
        );
        assert!(notes[1].starts_with("no master is registered for c"), "{}", notes[1]);
    }
}
