//! Kills a broker, with and without a slave, while scheduled messages, retries and half messages are pending.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use testkit::campaign::{seed, size};
use testkit::random::Random;
use testkit::wait::until;
use tests::group::{Group, Setup};
use tests::pending_messages::{self, PendingMessages, StopOnDrop};

#[test]
fn pending_messages_are_delivered_once_across_broker_kills() {
    kill_with_pending_messages(&Setup::single());
}

#[test]
fn pending_messages_are_delivered_once_on_master_and_slave() {
    kill_with_pending_messages(&Setup { sync: true, ..Setup::pair() });
}

fn kill_with_pending_messages(setup: &Setup<'_>) {
    let small = [("mappedFileSizeCommitLog", "4194304"), ("maxMessageSize", "1048576")];
    let config = [pending_messages::CONFIG, &small].concat();
    let group = Group::start(&Setup { config: &config, ..*setup });
    let kills = size(2, 20);
    let seed = seed();
    let (waiting, addr) = (PendingMessages::default(), group.master().addr());
    let (stop_sending, stop_answering) = (AtomicBool::new(false), AtomicBool::new(false));
    std::thread::scope(|scope| {
        let sending = scope.spawn(|| waiting.keep_sending(&addr, &stop_sending));
        scope.spawn(|| pending_messages::serve_transaction_checks(&addr, &stop_answering));
        // Stops the other threads even if this one panics.
        let _stop = (StopOnDrop(&stop_sending), StopOnDrop(&stop_answering));
        for kill in 0..kills {
            let (ready, before) = (Instant::now(), waiting.acknowledged());
            // Longer than most delays, so that deliveries are in progress at any time.
            let moment = Duration::from_millis(1_500 + Random::nth(seed, kill).below(1_000) as u64);
            until("messages between two kills", || {
                (waiting.acknowledged() >= before + 50 && ready.elapsed() >= moment).then_some(())
            });
            group.master().kill();
            group.master().start_and_wait();
        }
        stop_sending.store(true, Ordering::Relaxed);
        sending.join().expect("senders live through crashes");
        for member in group.brokers() {
            let broken = until("all scheduled messages to be delivered", || {
                waiting.verify(&member.addr()).map_err(|e| e.to_string())
            });
            assert!(broken.is_empty(), "seed {seed}, {}: {broken:#?}", member.name);
        }
    });
    println!("{kills} kills, {} messages acknowledged in each way", waiting.acknowledged());
    assert!(waiting.acknowledged() as u64 >= 50 * kills);
}
