//! Deterministic simulation of failover in one broker group.
//!
//! - **Production code:** the controllers' state, liveness and elections; a member's target role; the master's sync
//!   state set; rejoining by epochs; the store with scrub and repair, on an in-memory disk that can lose power and be
//!   damaged (`storage`).
//! - **Modelled:** the broker code that connects them (`member`, `master`, `slave`), its topic table (`log`), and Raft,
//!   as one register with slow commits and stale reads (`controllers`).
//! - **Generated from the seed:** group size and settings, clock drift, message delay and loss, and the `faults`.
//!
//! The `ledger` is checked after every event. In the end everything heals: a message must be acknowledged, all members must
//! be in sync, and their logs equal.
//!
//! | Variable | Meaning |
//! |---|---|
//! | `SIM_SEEDS=N`, `SIM_FROM=N` | how many seeds are run, and which is the first |
//! | `SIM_SEED=N` | runs this one alone, and prints what happens |
//! | `SIM_MUTANT=Name` | breaks a rule in these runs, so that they fail; see `mutants.rs` |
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
use world::World;

const SEEDS: u64 = 200;
/// Number of seeds to search when a mutant's pinned seed fails to detect it.
const SEARCH_SEEDS: u64 = 10_000;

fn number(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|text| text.parse().unwrap_or_else(|_| panic!("{name}={text} is no number")))
}

#[test]
fn nothing_acknowledged_is_lost_and_every_group_heals() {
    let mutant = std::env::var("SIM_MUTANT").ok().map(|name| {
        let found = MUTANTS.iter().find(|(mutant, _)| format!("{mutant:?}") == name);
        found.unwrap_or_else(|| panic!("SIM_MUTANT={name} is not in tests/sim/mutants.rs")).0
    });
    let only = number("SIM_SEED");
    let first = number("SIM_FROM").unwrap_or(0);
    let seeds = only.map_or(first..first + number("SIM_SEEDS").unwrap_or(SEEDS), |seed| seed..seed + 1);
    let (mut acknowledged, mut faults, mut disk_faults, mut elections, mut cuts) = (0, 0, 0, 0, 0);
    for seed in seeds.clone() {
        let counts = World::new(seed, mutant, only.is_some()).run();
        let counts =
            counts.unwrap_or_else(|failure| panic!("{failure}; replay it with SIM_SEED={seed} make sim"));
        acknowledged += counts.acknowledged;
        faults += counts.faults;
        disk_faults += counts.disk_faults;
        elections += counts.elections;
        cuts += counts.cuts;
    }
    println!(
        "seeds {seeds:?}: {acknowledged} acknowledged, {faults} faults, {disk_faults} disks damaged, {elections} elections, {cuts} logs truncated"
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
