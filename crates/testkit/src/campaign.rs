//! The seed and the scale of randomized and repeated tests.
//!
//! | Variables | [`size`] | [`seed`] | [`Seeds`] |
//! |---|---|---|---|
//! | none | short | 1 | the fixed ones |
//! | `SEED=N` | short | N | only N |
//! | `SCALE=chaos` | long | 1 | many, from the first fixed one |
//! | both | long | N | many, from N |
//!
//! Any other value of either variable fails the test. `make chaos` sets both, and runs the tests that the profile `chaos`
//! in `.config/nextest.toml` selects. Add a test there when it starts to use this module.

use std::collections::BTreeSet;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

const PROGRESS_INTERVAL: Duration = Duration::from_secs(30);

/// Returns the seed of a test that runs once.
pub fn seed() -> u64 {
    Campaign::from_environment().seed.unwrap_or(1)
}

/// Returns `long` with `SCALE=chaos`, otherwise `short`.
pub fn size<T>(short: T, long: T) -> T {
    if Campaign::from_environment().is_long { long } else { short }
}

/// Returns whether [`Seeds`] runs only the seed in `SEED`. A test then prints its trace, and checks no totals.
pub fn is_replay() -> bool {
    let campaign = Campaign::from_environment();
    campaign.seed.is_some() && !campaign.is_long
}

/// The seeds of a test that runs many. A run must not depend on [`size`], because a replay has the short scale.
pub struct Seeds {
    fixed: Range<u64>,
    long_count: u64,
    regressions: Vec<u64>,
    threads: usize,
}

impl Seeds {
    /// Selects `fixed` for `make test`, and `long_count` consecutive seeds for a campaign.
    pub fn new(fixed: Range<u64>, long_count: u64) -> Seeds {
        // Only a campaign has the machine to itself.
        let threads = size(1, thread::available_parallelism().map_or(1, usize::from));
        Seeds { fixed, long_count, regressions: Vec::new(), threads }
    }

    /// Adds seeds that once found a bug. They run first, at both scales.
    pub fn with_regressions(self, seeds: impl IntoIterator<Item = u64>) -> Seeds {
        Seeds { regressions: Vec::from_iter(seeds), ..self }
    }

    /// Runs one seed at a time, also in a campaign.
    pub fn one_at_a_time(self) -> Seeds {
        Seeds { threads: 1, ..self }
    }

    /// Calls `test` with each seed, and returns the results in any order. Call it on the test's own thread.
    ///
    /// # Panics
    /// After the last seed, if `test` panicked for any. The message has a command that replays each of them.
    pub fn run<T: Send>(self, test: impl Fn(u64) -> T + Sync) -> Vec<T> {
        run_all(&self.select(Campaign::from_environment()), self.threads, test)
    }

    fn select(&self, campaign: Campaign) -> Vec<u64> {
        let regressions = self.regressions.iter().copied();
        if campaign.is_long {
            let first = campaign.seed.unwrap_or(self.fixed.start);
            return regressions.chain((0..self.long_count).map(|index| first.wrapping_add(index))).collect();
        }

        match campaign.seed {
            Some(seed) => vec![seed],
            None => regressions.chain(self.fixed.clone()).collect(),
        }
    }
}

#[derive(Clone, Copy)]
struct Campaign {
    seed: Option<u64>,
    is_long: bool,
}

impl Campaign {
    fn from_environment() -> Campaign {
        let variable = |name| std::env::var_os(name).unwrap_or_default().to_string_lossy().into_owned();
        Campaign::parse(&variable("SEED"), &variable("SCALE")).unwrap_or_else(|e| panic!("{e}"))
    }

    /// An empty value counts as not set, because that is how a workflow passes an omitted input.
    fn parse(seed: &str, scale: &str) -> Result<Campaign, String> {
        if !["", "chaos"].contains(&scale) {
            return Err(format!("SCALE={scale}: set it to chaos for the long sizes, or unset it"));
        }

        let number = seed.parse().ok();
        if number.is_none() && !seed.is_empty() {
            return Err(format!("SEED={seed}: set it to a whole number below 2^64, or unset it"));
        }

        Ok(Campaign { seed: number, is_long: scale == "chaos" })
    }
}

enum Event<T> {
    Started,
    Passed(T),
    Failed,
}

fn run_all<T: Send>(seeds: &[u64], threads: usize, test: impl Fn(u64) -> T + Sync) -> Vec<T> {
    let next = &AtomicUsize::new(0);
    let test = &test;
    let (sender, events) = mpsc::channel();

    thread::scope(|scope| {
        for sender in vec![sender; threads] {
            scope.spawn(move || {
                while let Some(&seed) = seeds.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let send = |event| sender.send((seed, event)).expect("the receiver outlives the threads");
                    send(Event::Started);
                    send(catch_unwind(AssertUnwindSafe(|| test(seed))).map_or(Event::Failed, Event::Passed));
                }
            });
        }
        collect(&events, seeds.len())
    })
}

/// Prints failures as they occur, so that an interrupted campaign loses none. The progress names the running seeds,
/// which identifies one that hangs.
fn collect<T>(events: &Receiver<(u64, Event<T>)>, total: usize) -> Vec<T> {
    let mut results = Vec::new();
    let mut replays = Vec::new();
    let mut running = BTreeSet::new();
    let mut reported = Instant::now();

    loop {
        match events.recv_timeout(PROGRESS_INTERVAL) {
            Ok((seed, Event::Started)) => {
                running.insert(seed);
            }
            Ok((seed, Event::Passed(result))) => {
                running.remove(&seed);
                results.push(result);
            }
            Ok((seed, Event::Failed)) => {
                running.remove(&seed);
                let replay = replay_command(seed);
                eprintln!("seed {seed} failed; replay: {replay}");
                replays.push(replay);
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => break,
        }

        if reported.elapsed() >= PROGRESS_INTERVAL && !running.is_empty() {
            eprintln!(
                "{} of {total} seeds passed, {} failed; running {running:?}",
                results.len(),
                replays.len()
            );
            reported = Instant::now();
        }
    }

    assert!(replays.is_empty(), "{} of {total} seeds failed:\n{}", replays.len(), replays.join("\n"));
    eprintln!("{total} of {total} seeds passed");
    results
}

fn replay_command(seed: u64) -> String {
    let thread = thread::current();
    let test = thread.name().expect("the test harness names each thread after its test");
    format!("SEED={seed} make test ONLY='test(={test})' ARGS=--no-capture")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_variables_select_the_seeds() {
        let seeds = Seeds::new(1..3, 3).with_regressions([99]);
        let select = |seed, scale| seeds.select(Campaign::parse(seed, scale).unwrap());

        assert_eq!(select("", ""), [99, 1, 2]);
        assert_eq!(select("7", ""), [7]);
        assert_eq!(select("", "chaos"), [99, 1, 2, 3]);
        assert_eq!(select("7", "chaos"), [99, 7, 8, 9]);
        assert_eq!(select("18446744073709551615", "chaos"), [99, u64::MAX, 0, 1]);
    }

    #[test]
    fn an_invalid_variable_is_rejected_with_its_value() {
        for (seed, scale, start) in
            [("x", "", "SEED=x: "), ("-1", "chaos", "SEED=-1: "), ("1", "10", "SCALE=10: ")]
        {
            let error = Campaign::parse(seed, scale).err().unwrap();
            assert!(error.starts_with(start), "{error}");
        }
    }

    #[test]
    fn each_seed_runs_once_on_several_threads() {
        let seeds = Vec::from_iter(0..100);
        let mut results = run_all(&seeds, 3, |seed| seed);

        results.sort_unstable();
        assert_eq!(results, seeds);
    }

    #[test]
    fn every_failed_seed_gets_a_replay_command() {
        let panic = catch_unwind(|| run_all(&[1, 2, 3], 1, |seed| assert_eq!(seed, 2))).unwrap_err();

        let command = "make test ONLY='test(=campaign::tests::every_failed_seed_gets_a_replay_command)' ARGS=--no-capture";
        assert_eq!(
            panic.downcast_ref(),
            Some(&format!("2 of 3 seeds failed:\nSEED=1 {command}\nSEED=3 {command}"))
        );
    }
}
