//! Randomized tests of the planner against a model of Kubernetes. The model kills the operator after any write, serves
//! stale views, rejects writes, delays or drops responses, kills pods and deletes child resources. Each run first
//! injects faults and checks safety at every write. It then stops the faults, and the cluster must converge to the
//! manifest.
//!
//! Add the seed of a failing schedule to `seeds.txt`.
//! `SEED=7` runs one schedule with its log.

mod access;
mod archive;
mod failover;
mod key_moves;
pub mod kubernetes;
pub mod operator;
mod platform;
pub mod random;
mod scenarios;
mod user;

use kubernetes::World;
use random::Random;
use testkit::campaign::{Seeds, is_replay};
use user::{Releases, User};

use crate::versions::{BAD_VERSION, CURRENT, LATER};

#[test]
fn cluster_loses_no_data_and_converges_under_random_faults() {
    run_schedules(Seeds::new(1..3, 2_000), Releases { first: CURRENT, later: LATER, bad: BAD_VERSION });
}

#[test]
fn cluster_of_version_0_3_loses_no_data_and_converges_under_random_faults() {
    run_schedules(Seeds::new(1..2, 200), Releases { first: "0.3.0", later: "0.3.1", bad: "0.3.666" });
}

fn run_schedules(seeds: Seeds, releases: Releases) {
    seeds
        .with_regressions(regression_seeds())
        .run(|seed| run_schedule(seed, releases, is_replay()).unwrap_or_else(|e| panic!("seed {seed}: {e}")));
}

/// Returns the seeds that have failed in the past.
fn regression_seeds() -> impl Iterator<Item = u64> {
    include_str!("model/seeds.txt").lines().filter_map(|line| line.parse().ok())
}

fn run_schedule(seed: u64, releases: Releases, verbose: bool) -> Result<(), String> {
    let mut random = Random::new(seed);
    let mut user = User::new(releases, &mut random);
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
