//! Counts the broker's user-space instructions per operation with callgrind. A count is repeatable within a few
//! percent even on a busy machine, so it is used to detect regressions. Subtracting a shorter run from a longer one
//! removes the cost of startup, preparation and shutdown.

use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use protocol::header::Serialization;
use serde::{Deserialize, Serialize};

use crate::load::{self, LoadProfile, Messages, Popper, Puller, Sender, StopCondition, Target, Workload};
use crate::mock::Ack;
use crate::scenarios::{QUEUES, TOPIC};
use crate::servers::{Environment, Security, start_gantry};

/// Sends in flight.
const WINDOW: usize = 64;
/// Messages that pulls and pops find. Each queue has whole pulls of them.
const BACKLOG: u64 = 10_240;

/// A request path whose instructions are counted. All use 1 KiB bodies and async flush.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Operation {
    Send,
    JsonSend,
    SignedSend,
    Pull,
    Pop,
}

impl Operation {
    /// Returns its name, as it appears in the keys of the report.
    fn name(self) -> &'static str {
        match self {
            Operation::Send => "send",
            Operation::JsonSend => "json_send",
            Operation::SignedSend => "signed_send",
            Operation::Pull => "pull",
            Operation::Pop => "pop",
        }
    }

    fn describe(self) -> &'static str {
        match self {
            Operation::Send => "send with a binary header",
            Operation::JsonSend => "send with a JSON header",
            Operation::SignedSend => "signed send with a JSON header",
            Operation::Pull => "pull of 32 messages",
            Operation::Pop => "pop of one message with its acknowledgement",
        }
    }

    /// Returns how many the shorter run has; the longer one has twice as many.
    fn repeats(self) -> u64 {
        match self {
            Operation::Send | Operation::JsonSend | Operation::SignedSend => 20_000,
            Operation::Pull | Operation::Pop => 5_000,
        }
    }

    fn run(self, target: &Target, repeats: u64) -> Result<()> {
        let send = |header, count| {
            let messages = Messages { topic: TOPIC.to_owned(), queues: QUEUES, body: 1024, header };
            run_load(target, WINDOW, count, || Sender::new(&messages, 0))
        };
        match self {
            Operation::Send => send(Serialization::Binary, repeats),
            Operation::JsonSend | Operation::SignedSend => send(Serialization::Json, repeats),
            Operation::Pull => {
                send(Serialization::Binary, BACKLOG)?;
                run_load(target, QUEUES, repeats, || Puller::new(TOPIC, Serialization::Json, QUEUES))
            }
            Operation::Pop => {
                send(Serialization::Binary, BACKLOG)?;
                run_load(target, QUEUES, 2 * repeats, || Popper::new(QUEUES))
            }
        }
    }
}

fn run_load<W: Workload>(target: &Target, window: usize, requests: u64, new: impl Fn() -> W) -> Result<()> {
    let profile = LoadProfile::pipelined(1, window);
    let stop = StopCondition::Requests(requests);
    load::run(target.clone(), profile, stop, |_| new(), || Ok(()))?.ensure_no_errors().map(drop)
}

/// User instructions of the broker for one more operation of each kind.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Instructions {
    /// A send with a binary header.
    pub per_send: f64,
    /// A send with a JSON header, as Java clients write by default.
    pub per_json_send: f64,
    /// The same with a signature, while ACLs are enforced. Excludes the rounds of SHA-1.
    pub per_signed_send: f64,
    /// A pull of 32 messages.
    pub per_pull: f64,
    /// A pop of one message and its acknowledgement.
    pub per_pop: f64,
    /// Instructions for startup and shutdown.
    pub fixed: f64,
}

/// The thresholds that `--check` reads. An operation without one is not checked.
#[derive(Debug, Deserialize)]
#[expect(clippy::struct_field_names, reason = "they are the keys of the file")]
pub struct Thresholds {
    instructions_per_send: f64,
    instructions_per_json_send: Option<f64>,
    instructions_per_signed_send: Option<f64>,
    instructions_per_pull: Option<f64>,
    instructions_per_pop: Option<f64>,
}

impl Instructions {
    /// Compares the counts with their thresholds.
    ///
    /// # Errors
    /// Names every count that exceeds its threshold.
    pub fn check(&self, thresholds: &Thresholds) -> Result<()> {
        let counts = [
            (Operation::Send, self.per_send, Some(thresholds.instructions_per_send)),
            (Operation::JsonSend, self.per_json_send, thresholds.instructions_per_json_send),
            (Operation::SignedSend, self.per_signed_send, thresholds.instructions_per_signed_send),
            (Operation::Pull, self.per_pull, thresholds.instructions_per_pull),
            (Operation::Pop, self.per_pop, thresholds.instructions_per_pop),
        ];
        let exceeded = Vec::from_iter(counts.into_iter().filter_map(|(operation, count, threshold)| {
            let threshold = threshold.filter(|threshold| count > *threshold)?;
            let name = operation.name();
            Some(format!("{count:.0} user instructions per {name} exceed the threshold of {threshold:.0}"))
        }));
        ensure!(exceeded.is_empty(), "{}", exceeded.join("; "));
        Ok(())
    }
}

/// Counts the instructions of a real broker process, and prints each count.
///
/// # Errors
/// Fails if valgrind is missing or the broker does not complete a load.
pub fn measure(env: &Environment) -> Result<Instructions> {
    if Command::new("valgrind").arg("--version").output().is_err() {
        bail!("valgrind is not installed: apt-get install valgrind");
    }
    println!("\ninstructions: body=1024 conns=1 flush=async, callgrind");
    let measure = |operation: Operation| -> Result<(f64, f64)> {
        let repeats = operation.repeats();
        let short = count(env, operation, repeats)?;
        let long = count(env, operation, 2 * repeats)?;
        let each = (long - short) / repeats as f64;
        println!("gantry {each:.0} user instructions per {}", operation.describe());
        Ok((each, 2.0 * short - long))
    };
    let (per_send, fixed) = measure(Operation::Send)?;
    let instructions = Instructions {
        per_send,
        per_json_send: measure(Operation::JsonSend)?.0,
        per_signed_send: measure(Operation::SignedSend)?.0,
        per_pull: measure(Operation::Pull)?.0,
        per_pop: measure(Operation::Pop)?.0,
        fixed,
    };
    println!("to see a profile: callgrind_annotate {}, or a file beside it", profile(env, Operation::Send));
    Ok(instructions)
}

/// Returns the path of the longer run's profile, which is left in the servers' data directory.
fn profile(env: &Environment, operation: Operation) -> String {
    let suffix = if operation == Operation::Send { String::new() } else { format!(".{}", operation.name()) };
    format!("{}{suffix}", env.data.join("callgrind.out").display())
}

fn count(env: &Environment, operation: Operation, repeats: u64) -> Result<f64> {
    let security = Security { tls: false, user: operation == Operation::SignedSend };
    let mut command = env.broker_command_under(&[
        "valgrind",
        "--tool=callgrind",
        &format!("--callgrind-out-file={}", profile(env, operation)),
        // Valgrind hides the CPU's SHA instructions, and their software fallback would be two thirds of a signed send.
        "--toggle-collect=sha1::block_api::compress",
        "--collect-atstart=yes",
    ]);
    // Disable the scrub: its work depends on the duration of the run, not on the number of operations.
    command.env("GANTRY_SCRUB_BYTES_PER_SECOND", "0");
    let server = start_gantry(Ack::Written, &Environment { security, ..env.clone() }, command)?;
    operation.run(&server.target, repeats).with_context(|| format!("count a {}", operation.describe()))?;
    let log = server.stop()?;
    Ok(collected(&log).with_context(|| format!("read what callgrind counted from\n{log}"))? as f64)
}

// callgrind ends with a line `==123== Collected : 4711`.
fn collected(log: &str) -> Option<u64> {
    let line = log.lines().rev().find(|line| line.starts_with("==") && line.contains("Collected :"))?;
    line.rsplit(':').next()?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_count_is_found_among_other_lines() {
        let log = "WARN Collected : 1\n==7== Events    : Ir\n==7== Collected : 4711\n==7== \n==7== I   refs: 4,711\n";
        assert_eq!(collected(log), Some(4711));
        assert_eq!(collected("killed"), None);
    }

    #[test]
    fn every_operation_is_checked_against_its_stored_threshold() {
        let counts = |n| Instructions {
            per_send: n,
            per_json_send: n,
            per_signed_send: n,
            per_pull: n,
            per_pop: n,
            fixed: 0.0,
        };
        let stored = serde_json::from_str(include_str!("../bars.json")).unwrap();
        counts(1.0).check(&stored).unwrap();
        let error = counts(1e9).check(&stored).unwrap_err().to_string();
        for name in ["send", "json_send", "signed_send", "pull", "pop"] {
            assert!(error.contains(&format!("per {name} exceed")), "{error}");
        }
        let only_sends = serde_json::from_str(r#"{"instructions_per_send": 2}"#).unwrap();
        Instructions { per_send: 2.0, ..counts(1e9) }.check(&only_sends).unwrap();
    }
}
