//! The `gantry` command-line tool. `commands/` has one module per subcommand; the other modules are shared by them.
//!
//! | File | Purpose |
//! |---|---|
//! | `target.rs` | selects what a command connects to: a name server, or a cluster in Kubernetes |
//! | `credentials.rs` | credentials and TLS settings |
//! | `managed_cluster.rs` | status and annotations of a cluster, in Kubernetes or under `gantry up` |
//! | `expected.rs` | the brokers that should exist, according to that status |
//! | `name_server.rs` | waits for changes to reach the name servers |
//! | `kubernetes.rs`, `kubernetes/` | the Kubernetes client, and port forwarding to members |
//! | `scan.rs` | reads all messages of a topic, ordered by store time |
//! | `exit.rs` | exit statuses, and errors with their remedies |
//! | `manifest_file.rs` | reads a manifest in any supported encoding |
//! | `output.rs`, `table.rs` | text, table and JSON output |
//! | `time.rs` | parses and formats times |
#![cfg_attr(test, allow(clippy::unwrap_used))]

use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};

mod access;
mod bench;
mod completions;
mod console;
mod consume;
mod controllers;
mod dead_letters;
mod exit;
mod expected;
mod explain;
mod group;
mod kubernetes;
mod managed_cluster;
mod manifest_file;
mod manual;
mod member;
mod message;
mod migrate;
mod name_server;
mod operated;
mod output;
mod plan;
mod produce;
mod requests;
mod scan;
mod status;
mod store;
mod switchover;
mod table;
mod topic;
mod transaction;
mod up;
mod utc;
mod whom;

/// Less memory and fewer page faults than the system's allocator under a broker's load.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// RocketMQ-compatible clusters, declared by one manifest.
#[derive(Parser)]
#[command(name = "gantry", version, max_term_width = 100, after_help = exit::HELP)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    Up(up::Arguments),
    Plan(plan::Arguments),
    Explain(explain::Arguments),
    Console(console::Arguments),
    Produce(produce::Arguments),
    Consume(consume::Arguments),
    Message(message::Arguments),
    DeadLetters(dead_letters::Arguments),
    Topic(topic::Arguments),
    Group(group::Arguments),
    Access(access::Arguments),
    Transaction(transaction::Arguments),
    Status(status::Arguments),
    Switchover(switchover::Arguments),
    Controllers(controllers::Arguments),
    Migrate(migrate::Arguments),
    Restart(requests::Restart),
    Approve(requests::Approve),
    ReplaceStore(requests::ReplaceStore),
    #[command(subcommand)]
    Store(store::Command),
    Bench(bench::Arguments),
    Completions(completions::Arguments),
    Man(manual::Arguments),
    #[command(hide = true)]
    Member(member::Arguments),
}

fn main() -> ExitCode {
    let command = match arguments() {
        Ok(arguments) => arguments.command,
        Err(error) => return exit::usage_error(&error),
    };
    let result = match command {
        Command::Up(arguments) => up::run(&arguments),
        Command::Plan(arguments) => return exit::report_status(plan::run(&arguments)),
        Command::Console(arguments) => console::run(&arguments),
        Command::Produce(arguments) => produce::run(&arguments),
        Command::Consume(arguments) => consume::run(&arguments),
        Command::Message(arguments) => message::run(&arguments),
        Command::DeadLetters(arguments) => dead_letters::run(&arguments),
        Command::Topic(arguments) => topic::run(&arguments),
        Command::Group(arguments) => group::run(&arguments),
        Command::Access(arguments) => access::run(&arguments),
        Command::Transaction(arguments) => transaction::run(&arguments),
        Command::Status(arguments) => status::run(&arguments),
        Command::Explain(arguments) => explain::run(&arguments),
        Command::Switchover(arguments) => switchover::run(&arguments),
        Command::Controllers(arguments) => controllers::run(&arguments),
        Command::Migrate(arguments) => migrate::run(&arguments),
        Command::Restart(arguments) => requests::restart(&arguments),
        Command::Approve(arguments) => requests::approve(&arguments),
        Command::ReplaceStore(arguments) => requests::replace_store(&arguments),
        Command::Store(command) => store::run(&command),
        Command::Bench(arguments) => bench::run(&arguments),
        Command::Completions(arguments) => completions::run(&arguments, &mut Arguments::command()),
        Command::Man(arguments) => manual::run(&arguments, Arguments::command()),
        Command::Member(arguments) => member::run(&arguments),
    };
    exit::report(result)
}

fn arguments() -> Result<Arguments, clap::Error> {
    let command = match kubernetes::is_plugin() {
        true => Arguments::command().bin_name("kubectl gantry"),
        false => Arguments::command(),
    };
    Arguments::from_arg_matches(&command.try_get_matches()?)
}
