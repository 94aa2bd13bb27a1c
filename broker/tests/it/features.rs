//! Random lives of brokers with messages that wait: delayed ones, retries, transactions. A real store on a disk in memory, the
//! broker's own makers and handlers, a clock that jumps. A broker may be stopped, killed, lose power, or be followed by
//! another one whose log ends behind any record. [`judge`] reads the log after every step:
//!
//! - nothing comes early, twice, or in another order than it waited in its delay level;
//! - what was acknowledged comes, unless its topic was deleted; a new topic of that name gets none of it;
//! - retention takes nothing that waits;
//! - a transaction has one verdict: committed once, rolled back never, never changed, and no other's;
//! - its producer is asked about it in every round, as often as `transactionCheckMax` says, and it is given up after that.
//!
//! In the end everything heals, and all that is due has to come.
//!
//! Of 300 lives, so many notice when the code is broken on purpose:
//!
//! | Broken | Lives |
//! |---|---|
//! | progress is written down before what it counts as made | 5 |
//! | a maker goes on by progress alone, without the names behind it | 27 |
//! | retention goes on before the delivery is flushed | 1 |
//! | the record that lists a verdict stands before the message | 274 |
//! | a half is taken out of the open ones only when its verdict is written | 2 |
//! | a round counts for groups of which no producer was there | 60 |
//! | a verdict is taken for whatever half stands in its place | 1 |
//! | after a restart the next message is due when the one before it was | 3 |
//!
//! A second kind of life adds timers: they come in the order of time, and never after a recall. Some of its 100 lives notice
//! each of these: progress by time alone, written before the batch, or read without the marks behind it; a copy taken for a
//! delivery; retention before the flush; a copy for a deleted topic; a recall after the delivery; a run kept behind a cut.
//! [`timers`] has the stories that lives are too short for.
//!
//! `FEATURES_SEEDS=10000 make test ONLY='test(/^features::/)'` runs more lives, `FEATURES_SEED=7` just one, with its story.

mod held;
mod judge;
mod life;
mod member;
mod timers;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};

use life::Life;

/// Lives that run where nothing is said: some seconds.
const USUAL_SEEDS: u64 = 300;
const STEPS: usize = 80;

#[test]
fn whatever_happens_to_brokers_all_that_waits_comes_once_and_no_verdict_flips() {
    live_many(USUAL_SEEDS, |life| {
        (0..STEPS).for_each(|_| life.step());
        life.settle();
    });
}

#[test]
fn whatever_happens_to_brokers_timers_come_once_and_on_time_unless_recalled() {
    live_many(USUAL_SEEDS / 3, |life| {
        (0..2 * STEPS).for_each(|_| life.step_with_timers());
        life.settle_with_timers();
    });
}

fn live_many(usual_seeds: u64, story: fn(&mut Life)) {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    if let Some(seed) = number("FEATURES_SEED") {
        return live(seed, story, true);
    }
    let (next, seeds) = (AtomicU64::new(0), number("FEATURES_SEEDS").unwrap_or(usual_seeds));
    let lane = || {
        let seeds =
            std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed)).take_while(|seed| *seed < seeds);
        seeds.filter(|seed| catch_unwind(|| live(*seed, story, false)).is_err()).collect::<Vec<_>>()
    };
    let lanes = std::thread::available_parallelism().map_or(1, usize::from);
    let mut failed: Vec<u64> = std::thread::scope(|scope| {
        let lanes: Vec<_> = (0..lanes).map(|_| scope.spawn(lane)).collect();
        lanes.into_iter().flat_map(|lane| lane.join().unwrap()).collect()
    });
    failed.sort_unstable();
    assert!(failed.is_empty(), "{} of {seeds}, replay with FEATURES_SEED=<seed>: {failed:?}", failed.len());
}

fn live(seed: u64, story: fn(&mut Life), is_told: bool) {
    let mut life = Life::begin(seed);
    let lived = catch_unwind(AssertUnwindSafe(|| story(&mut life)));
    if is_told {
        println!("seed {seed}:\n  {}", life.trace.join("\n  "));
    }
    if let Err(panic) = lived {
        std::panic::resume_unwind(panic);
    }
}
