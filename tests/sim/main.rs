//! Deterministic simulation of failover in one broker group.
//!
//! - **Production code:** the controllers' state, liveness and elections; a member's exchange with them, its
//!   standing and its target role; the master's sync state set; rejoining by epochs; the store with scrub and repair, on an in-memory disk that can lose power and be
//!   damaged (`storage`).
//! - **Modelled:** the broker's I/O, role changes and replication streams (`member`, `master`, `slave`), its topic table (`log`), and Raft,
//!   as one register with slow commits and stale reads (`controllers`).
//! - **Generated from the seed:** group size and settings, clock drift, message delay and loss, and the `faults`.
//!
//! The `ledger` is checked after every event. In the end everything heals: a message must be acknowledged, all members must
//! be in sync, and their logs equal.
//!
//! `SEED=N` runs one seed and prints what happens. `SIM_MUTANT=Name` breaks a rule, so that runs fail; see `mutants.rs`.
#![allow(clippy::unwrap_used)]

mod controllers;
mod faults;
mod ledger;
mod log;
mod master;
mod member;
mod mutants;
mod network;
mod slave;
mod storage;
mod world;

use ledger::Failure;
use mutants::MUTANTS;
use testkit::campaign::{Seeds, is_replay};
use world::{Counts, World};

/// Number of seeds to search when a mutant's pinned seed fails to detect it.
const SEARCH_SEEDS: u64 = 10_000;

#[test]
fn nothing_acknowledged_is_lost_and_every_group_heals() {
    let mutant = std::env::var("SIM_MUTANT").ok().map(|name| {
        let found = MUTANTS.iter().find(|(mutant, _)| format!("{mutant:?}") == name);
        found.unwrap_or_else(|| panic!("SIM_MUTANT={name} is not in tests/sim/mutants.rs")).0
    });

    let regressions = [2218566063, 2218573732, 2218574600, 2218576810];
    let runs = Seeds::new(0..200, 20_000).with_regressions(regressions).run(|seed| {
        World::new(seed, mutant, is_replay()).run().unwrap_or_else(|failure| panic!("seed {seed}: {failure}"))
    });

    let total = |count: fn(&Counts) -> u64| runs.iter().map(count).sum::<u64>();
    println!(
        "{} acknowledged, {} faults, {} disks damaged, {} elections, {} logs truncated",
        total(|run| run.acknowledged),
        total(|run| run.faults),
        total(|run| run.disk_faults),
        total(|run| run.elections),
        total(|run| run.cuts)
    );
}

#[test]
fn every_mutant_is_found() {
    let mut survivors = Vec::new();
    for (mutant, pinned) in MUTANTS {
        let breaks = |seed| match World::new(seed, Some(mutant), false).run() {
            Err(Failure::Unsafe(what)) => Some((seed, what)),
            Err(Failure::Stuck(what)) if mutant.stops_the_group() => Some((seed, what)),
            _ => None,
        };
        let Some((seed, what)) = std::iter::once(pinned).chain(0..SEARCH_SEEDS).find_map(breaks) else {
            survivors.push(mutant);
            continue;
        };
        println!("({mutant:?}, {seed}): {what}");
        World::new(seed, None, false)
            .run()
            .unwrap_or_else(|failure| panic!("seed {seed} fails without a mutant: {failure}"));
    }
    assert_eq!(survivors, []);
}

#[test]
fn same_seed_gives_the_same_run() {
    assert_eq!(World::new(1, None, false).run(), World::new(1, None, false).run());
}
