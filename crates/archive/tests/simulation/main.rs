//! Deterministic simulation of one broker group's archive, with two sites of two brokers each. `cluster` has several
//! broker groups instead.
//!
//! - **Production code:** all of this crate, including the loop of each role, on the in-memory bucket.
//! - **Modelled:** the store (`disk`), replication and elections (`site`), and what this crate needs from a
//!   broker (`process`, `master`).
//! - **Generated from the seed:** the settings, the load, the `faults`, and the fate of each request (`bucket`).
//!
//! | Invariant | Checked in |
//! |---|---|
//! | Each timeline is a prefix of a confirmed log, and all objects that it names exist | `witness` |
//! | A restore to a time in the window has the log and the tables of that time, and no later offsets | `checks` |
//! | Each confirmed message within its retention can be read, and no message of a deleted topic | `checks` |
//! | A switchover loses nothing. After a forced promotion, each acknowledged record is archived or stranded | `witness`, `checks` |
//! | With `maxLag`, a displaced site acknowledges nothing once the other has | `site` |
//! | A site that has seen that it was displaced accepts no message | `displacement` |
//! | One lost entry, checkpoint or marker costs nothing, and the master repairs it | `losses` |
//! | After healing, both sites catch up, and the archive holds no unnamed object | `world` |
//!
//! `SEED=N` runs one seed and prints what happens. `SIM_MUTANT=Name` breaks a rule, so that runs fail; see `mutants.rs`.
#![allow(clippy::unwrap_used)]

mod bucket;
mod checks;
mod cluster;
mod decisions;
mod disk;
mod displacement;
mod faults;
mod ledger;
mod losses;
mod master;
mod mutants;
mod process;
mod site;
mod witness;
mod world;

use mutants::MUTANTS;
use testkit::campaign::{Seeds, is_replay};
use world::{Counts, run};

/// Prints what has happened in all runs, and checks that the expected events are among it.
fn check_totals(runs: Vec<Counts>, expected: &[&str]) {
    let mut totals = Counts::new();
    for (what, count) in runs.into_iter().flatten() {
        *totals.entry(what).or_default() += count;
    }
    println!("{totals:#?}");

    let unseen: Vec<_> = expected.iter().filter(|what| !totals.contains_key(**what)).collect();
    assert!(is_replay() || unseen.is_empty(), "no seed had {unseen:?}");
}

#[test]
fn nothing_acknowledged_is_lost_and_every_archive_heals() {
    let mutant = mutants::from_environment();
    let runs = Seeds::new(0..100, 10_000)
        .run(|seed| run(seed, mutant, is_replay()).unwrap_or_else(|e| panic!("seed {seed}: {e:?}")));

    let expected = [
        "rewinds",
        "handovers",
        "forced claims",
        "claims with a time",
        "stranded logs",
        "demotions by another replica",
        "restores",
        "archived messages read",
        "expired classes",
        "deleted entries",
        "late creates",
        "lost objects",
    ];
    check_totals(runs, &expected);
}

#[test]
fn seeds_with_rare_faults_pass() {
    let seeds = [
        (302505998, "a site whose promotion was refused is handed the archive"),
        (5525, "an unclean election brings back a record from before the time of a restore"),
        (6782, "the time of a restore is moved back while a follower has only the start of a new log"),
        (7802, "a master that does not match the archive is displaced, and its site is promoted again"),
        (99794517, "an unclean election undoes the deletion of a topic whose objects have expired"),
        (291122827, "retention deletes a timer while a displaced master compares its log"),
        (291128460, "retention deletes a timer while a displaced replica compares its log"),
        (291123442, "a handover is stored in the millisecond of a restore"),
        (397745478, "a stalled broker has read a damaged entry, but not its successor"),
        (175380994, "an empty replica is elected before the archive has a snapshot"),
        (579007260, "a former master is elected again, with records from before the time of a restore"),
    ];
    for (seed, what) in seeds {
        run(seed, None, false).unwrap_or_else(|e| panic!("seed {seed}, in which {what}: {e:?}"));
    }
}

#[test]
fn every_mutant_is_found() {
    mutants::check_all_found(&MUTANTS, run);
}

#[test]
fn same_seed_gives_the_same_run() {
    assert_eq!(run(1, None, false), run(1, None, false));
}
