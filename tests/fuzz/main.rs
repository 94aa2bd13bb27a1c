//! Fuzzes every public decoder with random and mutated input. None may panic, hang, or allocate by an unchecked length.
//! Runs are seeded, with a fixed number of cases per target.
//!
//! `FUZZ_TARGET` names the only target to run.

mod archived;
mod store;
mod targets;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use targets::{Target, targets};
use testkit::campaign::Seeds;
use testkit::random::Random;
use testkit::timed::bound;
use tests::mutate::mutate;

/// No input exceeds 256 KiB, so a decoder that allocates this much has trusted an unchecked length.
const ADDRESS_SPACE: u64 = 512 << 20;
/// Time limit per input, sufficient even for a debug build on a busy machine.
const CASE_TIMEOUT: Duration = Duration::from_secs(10);

/// Broken inputs per target and seed, after its valid ones.
const CASES: u64 = 1_000;

#[test]
fn no_decoder_panics_hangs_or_trusts_a_length() {
    let only = std::env::var("FUZZ_TARGET").ok();
    let targets: Vec<Target> =
        targets().into_iter().filter(|t| only.as_ref().is_none_or(|name| name == t.name)).collect();
    assert!(!targets.is_empty(), "no target is called {only:?}");

    // The panic hook and the limit of the address space apply to the whole process.
    Seeds::new(1..2, 100).one_at_a_time().run(|seed| run_seed(&targets, seed));
}

fn run_seed(targets: &[Target], seed: u64) {
    limit_address_space();

    let mut failed = 0;
    std::panic::set_hook(Box::new(|panic| *last_panic() = panic.to_string()));
    for target in targets {
        // Printed first: a failed allocation aborts the process, and this line identifies the target.
        eprint!("SEED={seed} FUZZ_TARGET={:<28} ", target.name);
        let cases = target.seeds.len() as u64 + CASES;
        match (0..cases).try_for_each(|index| run_case(target, seed, index)) {
            Ok(()) => eprintln!("ok, {cases} cases"),
            Err(reason) => {
                failed += 1;
                eprintln!("FAILED\n  {reason}");
            }
        }
    }
    drop(std::panic::take_hook());
    assert_eq!(failed, 0, "targets failed");
}

/// Runs one case; it depends on nothing but the seed and the index.
fn run_case(target: &Target, seed: u64, index: u64) -> Result<(), String> {
    let input = input(target, seed, index);
    let started = Instant::now();
    let outcome = catch_unwind(AssertUnwindSafe(|| (target.run)(&input)));
    let reason = match outcome {
        Err(_) => last_panic().clone(),
        Ok(()) if started.elapsed() > bound(CASE_TIMEOUT) => format!("took {:?}", started.elapsed()),
        Ok(()) => return Ok(()),
    };
    Err(format!(
        "{reason}\n  input of {} bytes: {}\n  replay: SEED={seed} FUZZ_TARGET={} make test ONLY='binary(fuzz)'",
        input.len(),
        input
            .iter()
            .take(600)
            .flat_map(|byte| std::ascii::escape_default(*byte))
            .map(char::from)
            .collect::<String>(),
        target.name,
    ))
}

/// Returns the input of a case: first the valid seeds, then mutations and occasionally random bytes.
fn input(target: &Target, seed: u64, index: u64) -> Vec<u8> {
    if let Some(good) = target.seeds.get(index as usize) {
        return good.clone();
    }
    let mut random = Random::nth(seed, index);
    if random.one_in(20) {
        let length = random.below(300);
        return random.bytes(length);
    }
    let good = random.pick(&target.seeds).clone();
    mutate(&mut random, &good, &target.seeds)
}

/// Returns the message and location of the last panic.
fn last_panic() -> MutexGuard<'static, String> {
    static LAST: Mutex<String> = Mutex::new(String::new());
    LAST.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Limits the address space, so that a decoder that allocates by an unchecked length aborts the test.
fn limit_address_space() {
    let now = std::fs::read_to_string("/proc/self/statm").unwrap_or_default();
    let pages: u64 = now.split(' ').next().and_then(|pages| pages.parse().ok()).unwrap_or(0);
    let limit = Rlimit { current: Some(pages * 4096 + ADDRESS_SPACE), ..getrlimit(Resource::As) };
    setrlimit(Resource::As, limit).expect("lowering a soft limit is always allowed");
}
