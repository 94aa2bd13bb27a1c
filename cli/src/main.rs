//! The `gantry` command-line tool. `commands/` has one module per subcommand; the other modules are shared by them.
//! A module imports only from those below it in this table.
//!
//! | File | Purpose |
//! |---|---|
//! | `commands/` | the subcommands |
//! | `help.rs` | the top-level help, and tests of every command's help |
//! | `owners.rs` | what custom resources manage |
//! | `expected.rs` | the brokers that should exist, according to a cluster's status |
//! | `managed_cluster.rs` | status and annotations of a cluster, in Kubernetes or under `gantry up` |
//! | `target.rs` | selects what a command connects to: a name server, or a cluster in Kubernetes |
//! | `credentials.rs` | credentials and TLS settings |
//! | `kubernetes.rs`, `kubernetes/` | the Kubernetes client, and port forwarding to members |
//! | `name_server.rs` | waits for changes to reach the name servers |
//! | `scan.rs` | reads all messages of a topic, ordered by store time |
//! | `storage.rs` | the options of commands that read an archive from its storage |
//! | `attributes.rs`, `place.rs`, `time.rs` | values of options: `--attribute`, name servers and namespaces, times |
//! | `manifest_file.rs` | reads a manifest in any supported encoding |
//! | `confirm.rs` | confirmation of destructive changes |
//! | `exit.rs` | exit statuses, and errors with their remedies |
//! | `table.rs`, `output.rs` | table, text and JSON output |
#![cfg_attr(test, allow(clippy::unwrap_used))]

use std::process::ExitCode;

use anyhow::Context;
use clap::{Args, CommandFactory, FromArgMatches, Parser, Subcommand};

mod attributes;
mod commands;
mod confirm;
mod credentials;
mod exit;
mod expected;
mod help;
mod kubernetes;
mod managed_cluster;
mod manifest_file;
mod name_server;
mod output;
mod owners;
mod place;
mod scan;
mod storage;
mod table;
mod target;
mod time;

/// Less memory and fewer page faults than the system's allocator under a broker's load.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Runs, inspects and administers RocketMQ-compatible clusters.
#[derive(Parser)]
#[command(name = "gantry", version, max_term_width = 100)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    Up(commands::up::Arguments),
    Advertise(commands::advertise::Arguments),
    Plan(commands::plan::Arguments),
    Explain(commands::explain::Arguments),
    Report(commands::report::Arguments),
    Console(commands::console::Arguments),
    Produce(commands::produce::Arguments),
    Consume(commands::consume::Arguments),
    Message(commands::message::Arguments),
    DeadLetters(commands::dead_letters::Arguments),
    Topic(commands::topic::Arguments),
    Group(commands::group::Arguments),
    Access(commands::access::Arguments),
    Transaction(commands::transaction::Arguments),
    Mqtt(commands::mqtt::Arguments),
    Status(commands::status::Arguments),
    Disks(commands::disks::Arguments),
    Failovers(commands::failovers::Arguments),
    Switchover(commands::switchover::Arguments),
    Controllers(commands::controllers::Arguments),
    Archive(commands::archive::Arguments),
    Restore(commands::restore::Arguments),
    Migrate(commands::migrate::Arguments),
    Restart(commands::annotate::Restart),
    Approve(commands::annotate::Approve),
    ReplaceStore(commands::annotate::ReplaceStore),
    Promote(commands::promote::Promote),
    Handover(commands::promote::Handover),
    Rejoin(commands::promote::Rejoin),
    #[command(subcommand)]
    Store(commands::store::Command),
    Bench(commands::bench::Arguments),
    Completions(commands::completions::Arguments),
    Man(commands::man::Arguments),
    #[command(hide = true)]
    Member(commands::member::Arguments),
    #[command(hide = true)]
    Reference,
}

fn main() -> ExitCode {
    let command = match arguments() {
        Ok(arguments) => arguments.command,
        Err(error) => return exit::usage_error(&error),
    };
    let result = match command {
        Command::Up(arguments) => commands::up::run(&arguments),
        Command::Advertise(arguments) => block_on(commands::advertise::run(&arguments)),
        Command::Plan(arguments) => return exit::report(commands::plan::run(&arguments)),
        Command::Console(arguments) => block_on(commands::console::run(&arguments)),
        Command::Produce(arguments) => block_on(commands::produce::run(&arguments)),
        Command::Consume(arguments) => block_on(commands::consume::run(&arguments)),
        Command::Message(arguments) => block_on(commands::message::run(&arguments)),
        Command::DeadLetters(arguments) => block_on(commands::dead_letters::run(&arguments)),
        Command::Topic(arguments) => block_on(commands::topic::run(&arguments)),
        Command::Group(arguments) => block_on(commands::group::run(&arguments)),
        Command::Access(arguments) => block_on(commands::access::run(&arguments)),
        Command::Transaction(arguments) => block_on(commands::transaction::run(&arguments)),
        Command::Mqtt(arguments) => block_on(commands::mqtt::run(&arguments)),
        Command::Status(arguments) => block_on(commands::status::run(&arguments)),
        Command::Disks(arguments) => block_on(commands::disks::run(&arguments)),
        Command::Failovers(arguments) => block_on(commands::failovers::run(&arguments)),
        Command::Explain(arguments) => block_on(commands::explain::run(&arguments)),
        Command::Report(arguments) => block_on(commands::report::run(&arguments)),
        Command::Switchover(arguments) => block_on(commands::switchover::run(&arguments)),
        Command::Controllers(arguments) => block_on(commands::controllers::run(&arguments)),
        Command::Archive(arguments) => block_on(commands::archive::run(&arguments)),
        Command::Restore(arguments) => block_on(commands::restore::run(&arguments)),
        Command::Migrate(arguments) => block_on(commands::migrate::run(&arguments)),
        Command::Restart(arguments) => block_on(commands::annotate::restart(&arguments)),
        Command::Approve(arguments) => block_on(commands::annotate::approve(&arguments)),
        Command::ReplaceStore(arguments) => block_on(commands::annotate::replace_store(&arguments)),
        Command::Promote(arguments) => block_on(commands::promote::promote(&arguments)),
        Command::Handover(arguments) => block_on(commands::promote::handover(&arguments)),
        Command::Rejoin(arguments) => block_on(commands::promote::rejoin(&arguments)),
        Command::Store(command) => commands::store::run(&command),
        Command::Bench(arguments) => commands::bench::run(&arguments),
        Command::Completions(arguments) => commands::completions::run(&arguments, &mut definition()),
        Command::Man(arguments) => commands::man::run(&arguments, definition()),
        Command::Member(arguments) => commands::member::run(&arguments),
        Command::Reference => commands::reference::run(definition()),
    };
    exit::report(result.map(|()| 0))
}

/// Returns the definition of the command line.
fn definition() -> clap::Command {
    help::add_to(Arguments::command())
}

fn arguments() -> Result<Arguments, clap::Error> {
    // A member runs for a long time, and would keep the memory that the definitions of all other commands take.
    if std::env::args_os().nth(1).is_some_and(|name| name == "member") {
        let member = commands::member::Arguments::augment_args(clap::Command::new("member"));
        let command = clap::Command::new("gantry").subcommand(member);
        return Arguments::from_arg_matches(&command.try_get_matches()?);
    }
    let command =
        if kubernetes::is_plugin() { definition().bin_name("kubectl gantry") } else { definition() };
    Arguments::from_arg_matches(&without_empty_variables(command).try_get_matches()?)
}

/// Treats an empty environment variable as unset. Compose and CI systems pass one for a value that is missing.
fn without_empty_variables(command: clap::Command) -> clap::Command {
    let is_empty = |name: &std::ffi::OsStr| std::env::var_os(name).is_some_and(|value| value.is_empty());
    command
        .mut_args(
            |argument| if argument.get_env().is_some_and(is_empty) { argument.env(None) } else { argument },
        )
        .mut_subcommands(without_empty_variables)
}

/// Runs an async command. One thread is enough, because commands mostly wait for I/O.
fn block_on<T>(command: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.context("start the runtime")?.block_on(command)
}
