//! Randomized simulation of brokers with delayed messages, retries and transactions. It uses a real store on an
//! in-memory disk, the broker's own schedulers and handlers, and a clock that jumps. A broker may be stopped, be
//! killed, lose power, or be replaced by one whose log ends after any record. After every step, [`checker`] reads the log
//! and checks that:
//!
//! - no message is delivered early, twice, or out of order within its delay level;
//! - every acknowledged message is delivered, unless its topic was deleted; a new topic of that name gets none of them;
//! - retention deletes no pending message;
//! - a transaction has one final outcome: delivered once if committed, never if rolled back, and never confused with
//!   another transaction;
//! - its producer is checked in every round, up to `transactionCheckMax` times, after which the transaction is
//!   discarded.
//!
//! At the end all faults are removed, and every due message must be delivered.
//!
//! Number of runs, out of 300, that detect each deliberately injected bug:
//!
//! | Injected bug | Runs |
//! |---|---|
//! | a checkpoint is written before the deliveries it covers | 5 |
//! | the scheduler resumes from the checkpoint alone, ignoring later deliveries | 27 |
//! | retention advances before the delivery is flushed | 1 |
//! | the op record is written before the committed message | 274 |
//! | a half message stays open until its op record is written | 2 |
//! | a check round counts for groups without a connected producer | 60 |
//! | a commit or rollback applies to any half message at its offset | 1 |
//! | after a restart, a message is due at the time of its predecessor | 3 |
//!
//! A second simulation adds timers, which must be delivered in time order and never after a recall. Its 100 runs detect
//! each of these bugs: a checkpoint that holds only a time, is written before the batch, or is read without the later
//! marks; a copy treated as a delivery; retention before the flush; a copy for a deleted topic; a recall after the
//! delivery; a run file retained after a truncation. [`timers`] has the scenarios that need longer than a random run.
//!
//! `SEED=7` runs one seed and prints its trace.

mod checker;
mod member;
mod pending_retention;
mod simulation;
mod timers;

use std::panic::{AssertUnwindSafe, catch_unwind};

use simulation::Simulation;
use testkit::campaign::{Seeds, is_replay};

const STEPS: usize = 80;

#[test]
fn random_faults_deliver_pending_messages_once_and_keep_transaction_outcomes() {
    run_seeds(
        Seeds::new(0..300, 10_000).with_regressions([2013284500, 2013284594, 2013285327, 2218566339]),
        |simulation| {
            (0..STEPS).for_each(|_| simulation.step());
            simulation.settle();
        },
    );
}

#[test]
fn random_faults_deliver_timers_once_and_on_time_unless_recalled() {
    run_seeds(
        Seeds::new(0..100, 10_000).with_regressions([663510130, 2218566495, 2218567259, 2218569781]),
        |simulation| {
            (0..2 * STEPS).for_each(|_| simulation.step_with_timers());
            simulation.settle_with_timers();
        },
    );
}

fn run_seeds(seeds: Seeds, scenario: fn(&mut Simulation)) {
    seeds.run(|seed| run_seed(seed, scenario));
}

fn run_seed(seed: u64, scenario: fn(&mut Simulation)) {
    let mut simulation = Simulation::begin(seed);
    let result = catch_unwind(AssertUnwindSafe(|| scenario(&mut simulation)));
    if is_replay() {
        println!("seed {seed}:\n  {}", simulation.trace.join("\n  "));
    }
    if let Err(panic) = result {
        std::panic::resume_unwind(panic);
    }
}
