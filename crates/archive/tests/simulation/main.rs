//! Deterministic simulation of one broker group's archive, with two sites of two brokers each.
//!
//! - **Production code:** all of this crate, on the in-memory bucket.
//! - **Modelled:** the store (`disk`), replication and elections (`site`), and `broker/src/archive` (`serving`,
//!   `standby`). Keep those two modules in step with the broker.
//! - **Generated from the seed:** the settings, the load, the `faults`, and the fate of each request (`bucket`).
//!
//! | Invariant | Checked in |
//! |---|---|
//! | Each timeline is a prefix of a confirmed log, and all objects that it names exist | `witness` |
//! | A restore to a time in the window has the log and the tables of that time, and no later offsets | `checks` |
//! | Each confirmed message within its retention can be read, and no message of a deleted topic | `checks` |
//! | A switchover loses nothing. After a forced promotion, each acknowledged record is archived or stranded | `witness`, `checks` |
//! | With `maxLag`, a displaced site acknowledges nothing once the other has | `site` |
//! | After healing, both sites catch up, and the archive holds no unnamed object | `world` |
//!
//! | Variable | Meaning |
//! |---|---|
//! | `SIM_SEEDS=N`, `SIM_FROM=N` | how many seeds are run, and which is the first |
//! | `SIM_SEED=N` | runs this one alone, and prints what happens |
//! | `SIM_MUTANT=Name` | breaks a rule in these runs, so that they fail; see `mutants.rs` |
#![allow(clippy::unwrap_used)]

mod bucket;
mod checks;
mod decisions;
mod disk;
mod faults;
mod ledger;
mod mutants;
mod serving;
mod site;
mod standby;
mod witness;
mod world;

use mutants::MUTANTS;
use testkit::setting::setting;
use world::{Counts, Failure, run};

const SEEDS: u64 = 200;
/// Number of seeds to search when a mutant's pinned seed fails to detect it.
const SEARCH_SEEDS: u64 = 3_000;
/// Failed seeds after which a run stops.
const MAX_FAILURES: usize = 20;

#[test]
fn nothing_acknowledged_is_lost_and_every_archive_heals() {
    let mutant = std::env::var("SIM_MUTANT").ok().map(|name| {
        let found = MUTANTS.iter().find(|(mutant, _)| format!("{mutant:?}") == name);
        found.unwrap_or_else(|| panic!("SIM_MUTANT={name} is not in mutants.rs")).0
    });
    let is_replay = std::env::var("SIM_SEED").is_ok();
    let first = setting("SIM_SEED", setting("SIM_FROM", 0));
    let seeds = first..first + if is_replay { 1 } else { setting("SIM_SEEDS", SEEDS) };
    let (mut totals, mut failures) = (Counts::new(), Vec::new());
    for seed in seeds.clone() {
        match run(seed, mutant, is_replay) {
            Ok(counts) => counts.into_iter().for_each(|(what, n)| *totals.entry(what).or_default() += n),
            Err(failure) => failures.push(format!("{failure:?}; replay it with SIM_SEED={seed} make sim")),
        }
        if failures.len() == MAX_FAILURES {
            break;
        }
    }
    println!("seeds {seeds:?}: {totals:#?}");
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    if seeds.end - seeds.start >= SEEDS {
        let expected = [
            "rewinds",
            "handovers",
            "forced claims",
            "claims with a time",
            "stranded logs",
            "restores",
            "archived messages read",
            "expired classes",
            "deleted entries",
            "late creates",
        ];
        let unseen: Vec<_> = expected.into_iter().filter(|what| !totals.contains_key(what)).collect();
        assert!(unseen.is_empty(), "no seed had {unseen:?}");
    }
}

#[test]
fn seeds_with_rare_faults_pass() {
    let seeds = [
        (5525, "an unclean election brings back a record from before the time of a restore"),
        (6782, "the time of a restore is moved back while a follower has only the start of a new log"),
        (7802, "a master that does not match the archive is displaced, and its site is promoted again"),
    ];
    for (seed, what) in seeds {
        run(seed, None, false).unwrap_or_else(|e| panic!("seed {seed}, in which {what}: {e:?}"));
    }
}

#[test]
fn every_mutant_is_found() {
    let mut survivors = Vec::new();
    for (mutant, pinned) in MUTANTS {
        let breaks = |seed| match run(seed, Some(mutant), false) {
            Err(Failure::Unsafe(what)) => Some((seed, what)),
            _ => None,
        };
        let mut seeds = std::iter::once(pinned).chain(0..setting("SIM_SEEDS", SEARCH_SEEDS));
        let Some((seed, what)) = seeds.find_map(breaks) else {
            survivors.push(mutant);
            continue;
        };
        println!("({mutant:?}, {seed}): {what}");
        run(seed, None, false).unwrap_or_else(|e| panic!("seed {seed} fails without a mutant: {e:?}"));
    }
    assert_eq!(survivors, []);
}

#[test]
fn same_seed_gives_the_same_run() {
    assert_eq!(run(1, None, false), run(1, None, false));
}
