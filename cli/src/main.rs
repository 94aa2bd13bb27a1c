//! The command `gantry`: one file per command group.
//!
//! | File | Idea |
//! |---|---|
//! | `up.rs`, `up/lines.rs` | `gantry up`: a manifest as a cluster on this machine, and what it writes |
//! | `console.rs`, `console/` | `gantry console`: the web console |
//! | `produce.rs` | `gantry produce`: sends messages |
//! | `consume.rs` | `gantry consume`: shows messages |
//! | `message.rs`, `message/` | `gantry message`: finds single messages, says who has consumed them, sends them again |
//! | `dead_letters.rs`, `dead_letters/` | `gantry dead-letters`: shows what consumer groups gave up, and sends it again |
//! | `plan.rs`, `plan/` | `gantry plan`: what a manifest would do, before it is applied |
//! | `status.rs`, `status/` | `gantry status`: every broker, and how far its slaves are; a cluster in Kubernetes |
//! | `explain.rs` | `gantry explain`: why a cluster is not ready, and what to do |
//! | `requests.rs` | `gantry restart`, `approve`, `replace-store`: what a person asks of the operator |
//! | `switchover.rs` | `gantry switchover`: has another member of a group lead |
//! | `controllers.rs` | `gantry controllers`: shows them and their elections, and rebuilds them |
//! | `topic.rs` | `gantry topic`: lists, creates, deletes, describes |
//! | `group.rs`, `group/` | `gantry group`: consumer groups, their members, and having them go on elsewhere |
//! | `access.rs`, `access/` | `gantry access`: users and rights, documents applied once, the import of a `plain_acl.yml` |
//! | `transaction.rs` | `gantry transaction`: those that wait for their producers, and those given up |
//! | `migrate.rs`, `migrate/` | `gantry migrate`: replaces a running RocketMQ cluster |
//! | `store.rs` | `gantry store`: checks and shows a stopped broker's files |
//! | `bench.rs` | `gantry bench`: measures a broker |
//! | `completions.rs`, `manual.rs` | `gantry completions`, `gantry man`: what shells and `man` know of the command |
//! | `member.rs` | hidden: one member of a local cluster |
//! | `scan.rs` | all a topic holds at one moment, in the order in which it was stored |
//! | `whom.rs` | whom a command asks: a name server, or a cluster in Kubernetes |
//! | `login.rs` | as whom it asks, and whom it trusts |
//! | `operated.rs` | status and annotations of a cluster, in Kubernetes or at `gantry up` |
//! | `expected.rs` | which brokers should exist, by the same |
//! | `name_server.rs` | what a command waits for at name servers |
//! | `kubernetes.rs`, `kubernetes/` | how a command reaches Kubernetes, what it reads there, and members from outside |
//! | `exit.rs` | what the exit status means; errors with their remedies |
//! | `manifest_file.rs` | the text of a manifest, whatever its encoding |
//! | `output.rs` | lines for people, JSON for scripts |
//! | `table.rs` | a table for people |
//! | `utc.rs` | a time as people read it |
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
mod login;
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
        Err(wrong) => return exit::wrong_use(&wrong),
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
