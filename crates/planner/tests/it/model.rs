//! Randomized tests of the planner against a model of Kubernetes. The model kills the operator after any write, serves
//! stale views, rejects writes, delays or drops responses, kills pods and deletes child resources. Each run first
//! injects faults and checks safety at every write. It then stops the faults, and the cluster must converge to the
//! manifest.
//!
//! Add the seed of a failing schedule to `seeds.txt`.
//! `MODEL_SEEDS=1000 make test ONLY='package(planner) & test(/^model::/)'` runs more schedules, and `MODEL_SEED=7` runs
//! one with its log.

mod access;
mod archive;
mod failover;
pub mod kubernetes;
pub mod operator;
mod platform;
pub mod random;
mod scenarios;
mod user;

use std::sync::atomic::{AtomicUsize, Ordering};

use kubernetes::World;
use random::Random;
use user::User;

/// Number of schedules to run by default, which takes at most about 20 s.
const DEFAULT_SEEDS: u64 = 20;

#[test]
fn cluster_loses_no_data_and_converges_under_random_faults() {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let first = number("MODEL_FIRST").unwrap_or(1);
    let verbose = number("MODEL_SEED");
    let seeds: Vec<u64> = match verbose {
        Some(seed) => vec![seed],
        None => {
            regression_seeds().chain(first..first + number("MODEL_SEEDS").unwrap_or(DEFAULT_SEEDS)).collect()
        }
    };
    let next = AtomicUsize::new(0);
    let worker = || {
        let mut failures = Vec::new();
        while let Some(seed) = seeds.get(next.fetch_add(1, Ordering::Relaxed)) {
            let error = run_schedule(*seed, verbose.is_some()).err();
            failures.extend(error.map(|error| {
                format!(
                    "{error}\nseed {seed}: MODEL_SEED={seed} make test ONLY='package(planner) & test(/^model::/)' ARGS=--no-capture"
                )
            }));
        }
        failures
    };
    let workers = std::thread::available_parallelism().map_or(1, usize::from);
    let failures: Vec<String> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..workers).map(|_| scope.spawn(worker)).collect();
        workers.into_iter().flat_map(|worker| worker.join().unwrap()).collect()
    });
    println!("{} schedules, {} failed", seeds.len(), failures.len());
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

/// Returns the seeds that have failed in the past.
fn regression_seeds() -> impl Iterator<Item = u64> {
    include_str!("model/seeds.txt").lines().filter_map(|line| line.parse().ok())
}

fn run_schedule(seed: u64, verbose: bool) -> Result<(), String> {
    let mut random = Random::new(seed);
    let mut user = User::new(&mut random);
    let mut world = World::new(user.manifest(), verbose);
    for _ in 0..120 {
        user.act(&mut world, &mut random);
        world.tick(&mut random, true);
        operator::reconcile(&mut world, &mut random, true)?;
    }
    user.finish(&mut world, &mut random);
    for _ in 0..600 {
        world.tick(&mut random, false);
        let is_idle = operator::reconcile(&mut world, &mut random, false)?;
        if !user.unblock(&mut world) && is_idle && world.is_stable() {
            return world.check_converged();
        }
    }
    let plan = world.live_plan();
    Err(format!("not settled: {:#?}\nwaiting: {:#?}", plan.steps, plan.waiting))
}
