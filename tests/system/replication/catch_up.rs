//! Tests that a slave that joins late, under load, gets the whole log within its throttle while sends continue.

use std::sync::Arc;
use std::time::{Duration, Instant};

use testkit::campaign;
use testkit::timed::is_timed;
use testkit::wait::{until, until_within};
use tests::group::{Group, Setup};
use tests::ledger::Ledger;
use tests::load::{Load, Plan};
use tests::sizes::Sizes;

use crate::replication::{CONFIG, assert_has_everything, plan};

/// Timeout for the longest catch-up.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(3_600);

/// Size of the log in a campaign.
const LONG_LOG_BYTES: u64 = if cfg!(debug_assertions) { 512 << 20 } else { 10 << 30 };

/// Throttle in a campaign. An unoptimised build might not reach the higher one.
const LONG_BYTES_PER_SECOND: u64 = if cfg!(debug_assertions) { 16 << 20 } else { 100 << 20 };

#[test]
fn a_cold_slave_catches_up_within_its_throttle_and_sends_lose_no_more_than_that() {
    let size = campaign::size(96 << 20, LONG_LOG_BYTES);
    let throttle = campaign::size(16 << 20, LONG_BYTES_PER_SECOND);
    let (throttle_text, segment) = (throttle.to_string(), (size / 8).clamp(16 << 20, 1 << 30).to_string());
    // A small cache, so that what the slave lacks comes from the disk.
    let config = [
        ("mappedFileSizeCommitLog", segment.as_str()),
        ("tailCacheBytes", "4194304"),
        ("haCatchUpBytesPerSecond", &throttle_text),
    ];
    let group = Group::without_slaves(&Setup { config: &config, ..Setup::pair() });
    let fill = Arc::new(Ledger::default());
    let load = Load::start(&fill, &Plan { sizes: Sizes::Each(60_000), ..plan(&group) });
    until_within("the master to have a log", CATCH_UP_TIMEOUT, || {
        (group.master().end() >= size).then_some(())
    });
    load.stop();

    // The measured load pauses between sends, for a rate that the machine can sustain.
    let load = Load::start(&fill, &Plan { pause: Duration::from_millis(4), ..plan(&group) });
    let alone = Rate::start(&fill);
    until("sends without a slave", || (alone.elapsed() > Duration::from_secs(2)).then_some(()));
    let alone = alone.finish(&fill);

    let (start, begin) = (Instant::now(), group.master().end());
    let (beside, memory) = (Rate::start(&fill), group.master().process().expect("a master that runs"));
    let resident = memory.resident();
    group.slave().start();
    until_within("the slave to have what there was", CATCH_UP_TIMEOUT, || {
        group.slave().replica().log().is_ok_and(|log| log.end >= begin).then_some(())
    });
    let (took, beside) = (start.elapsed(), beside.finish(&fill));
    load.stop();
    group.slave().wait_ready();

    let compared = group.assert_logs_identical();
    assert!(compared >= size, "{compared} of {size} bytes: an empty slave gets the whole log");
    assert_has_everything(&fill, &group.slave().addr());
    let rate = begin as f64 / took.as_secs_f64();
    let mib = |bytes: f64| bytes / f64::from(1 << 20);
    println!(
        "{:.0} MiB in {took:.1?}, {:.1} of {:.1} MiB/s; sends of {alone} alone, {beside} beside it; memory {} to {} MiB",
        mib(begin as f64),
        mib(rate),
        mib(throttle as f64),
        resident >> 20,
        memory.peak() >> 20
    );
    // Allows 10% for the initial burst.
    assert!(rate < throttle as f64 * 1.1, "faster than allowed");
    if is_timed() {
        assert!(rate > throttle as f64 * 0.3, "far slower than allowed");
        // A message of this load has about 1,100 bytes in the log.
        let (lost, allowed) = (alone.0 - beside.0, throttle as f64 / 1_100.0);
        assert!(lost < allowed && beside.0 > alone.0 * 0.5, "{alone} alone, {beside} beside it");
    }
    assert_eq!(group.logged_warnings(&[]), Vec::<String>::new());
}

/// Acknowledged messages over a time.
struct Rate(Instant, usize);

/// Messages per second.
#[derive(Clone, Copy)]
struct PerSecond(f64);

impl Rate {
    fn start(ledger: &Ledger) -> Rate {
        Rate(Instant::now(), ledger.acknowledged())
    }

    fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }

    fn finish(self, ledger: &Ledger) -> PerSecond {
        PerSecond((ledger.acknowledged() - self.1) as f64 / self.0.elapsed().as_secs_f64())
    }
}

impl std::fmt::Display for PerSecond {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:.0}/s", self.0)
    }
}

#[test]
fn a_slave_on_a_larger_volume_takes_the_segment_size_of_its_master() {
    let config = [CONFIG, &[("mappedFileSizeCommitLog", "0"), ("storeSpaceBytes", "1000MiB")]].concat();
    let group = Group::without_slaves(&Setup { config: &config, ..Setup::pair() });
    group.slave().set("storeSpaceBytes", "4GiB");
    group.slave().start_and_wait();

    let ledger = Arc::new(Ledger::default());
    let load = Load::start(&ledger, &Plan { count: Some(40), sizes: Sizes::Each(500_000), ..plan(&group) });
    until("everything to be sent", || load.is_finished().then_some(()));
    load.stop();

    group.assert_logs_identical();
    assert!(group.slave().store().join(format!("commitlog/{:020}", 16 << 20)).exists());
}
