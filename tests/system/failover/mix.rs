//! Injects all faults in random order, so that each runs on the state that the others left.

use testkit::campaign::{seed, size};
use testkit::random::Random;
use tests::group::Setup;

use crate::failover::fault::Fault;
use crate::failover::run::Run;

#[test]
fn a_mix_of_faults_loses_nothing_with_asynchronous_flush() {
    mix(false);
}

#[test]
fn a_mix_of_faults_loses_nothing_with_synchronous_flush() {
    mix(true);
}

fn mix(sync_flush: bool) {
    let seed = seed();
    println!("SEED={seed}");
    let mut random = Random::nth(seed, u64::from(sync_flush));
    let mut run = Run::start(&Setup { controllers: 3, sync_flush, ..Setup::default() });
    // Samples without replacement: every fault occurs once before any repeats.
    let mut deck = Vec::new();
    for _ in 0..size(3, 150) {
        if deck.is_empty() {
            deck = Fault::ALL.to_vec();
        }
        run.inject(deck.swap_remove(random.below(deck.len())));
    }
    run.verify();
}
