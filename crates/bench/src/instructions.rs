//! Counts user-space instructions per send with callgrind. The count is repeatable within one percent even on a busy
//! machine, so it is used to detect regressions. Subtracting a shorter run from a longer one removes the cost of
//! startup and shutdown.

use std::process::Command;

use anyhow::{Context, Result, bail};
use protocol::header::Serialization;
use serde::Serialize;

use crate::load::{self, LoadProfile, Messages, Sender, StopCondition};
use crate::mock::Ack;
use crate::scenarios::{QUEUES, TOPIC};
use crate::servers::{Environment, start_gantry};

/// Sends of the shorter load; the longer one has twice as many.
const SENDS: u64 = 20_000;
const WINDOW: usize = 64;

/// Name of the longer run's profile, which is left in the servers' data directory.
pub const PROFILE: &str = "callgrind.out";

/// Instruction counts for 1 KiB sends with 64 in flight, binary headers and async flush.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Instructions {
    /// User instructions of the broker for one more send.
    pub per_send: f64,
    /// Instructions for startup and shutdown.
    pub fixed: f64,
}

/// Counts the instructions of a real broker process.
///
/// # Errors
/// Fails if valgrind is missing or the broker does not complete the load.
pub fn measure(env: &Environment) -> Result<Instructions> {
    println!("\ninstructions: send body=1024 inflight={WINDOW} conns=1 flush=async header=binary, callgrind");
    let short = count(env, SENDS)?;
    let long = count(env, 2 * SENDS)?;
    println!("to see the profile: callgrind_annotate {}", env.data.join(PROFILE).display());
    let per_send = (long as f64 - short as f64) / SENDS as f64;
    Ok(Instructions { per_send, fixed: short as f64 - per_send * SENDS as f64 })
}

fn count(env: &Environment, sends: u64) -> Result<u64> {
    if Command::new("valgrind").arg("--version").output().is_err() {
        bail!("valgrind is not installed: apt-get install valgrind");
    }
    let mut command = Command::new("valgrind");
    let profile = format!("--callgrind-out-file={}", env.data.join(PROFILE).display());
    command.args(["--tool=callgrind", &profile]).arg(&env.program);
    // Disable the scrub: its work depends on the duration of the run, not on the number of sends.
    command.env("GANTRY_SCRUB_BYTES_PER_SECOND", "0");
    let server = start_gantry(Ack::Written, env, command)?;
    let messages =
        Messages { topic: TOPIC.to_owned(), queues: QUEUES, body: 1024, header: Serialization::Binary };
    let (load_profile, stop) = (LoadProfile::pipelined(1, WINDOW), StopCondition::Requests(sends));
    let sender = |i| Sender::new(&messages, i);
    load::run(server.target.clone(), load_profile, stop, sender, || Ok(()))?.ensure_no_errors()?;
    let log = server.stop()?;
    collected(&log).with_context(|| format!("read what callgrind counted from\n{log}"))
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
}
