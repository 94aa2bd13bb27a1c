//! Kills the master under load and verifies the slave before the master restarts.

use std::sync::Arc;
use std::time::{Duration, Instant};

use testkit::campaign::{seed, size};
use testkit::random::Random;
use testkit::wait::until;
use tests::group::{Group, Setup};
use tests::ledger::Ledger;
use tests::load::{Load, Plan};
use tests::relay::Direction;
use tests::sizes::Sizes;

use crate::replication::{CONFIG, QUEUES, TOPIC, TORN_WRITE, assert_has_everything, plan};

/// The master's metric for a slave's lag.
const LAG: &str = "gantry_broker_follower_lag_bytes";

#[test]
fn sync_double_write_keeps_acknowledged_messages_on_the_slave_after_a_master_kill() {
    let group = Group::start(&Setup { sync: true, config: CONFIG, ..Setup::pair() });
    let kills = size(2, 30);
    let seed = seed();
    let ledger = Arc::new(Ledger::default());
    let load = Load::start(&ledger, &plan(&group));
    for kill in 0..kills {
        load_for_a_while(&ledger, &mut Random::nth(seed, kill));
        group.master().kill();
        let report = ledger.judge(&group.slave().addr(), TOPIC, QUEUES as i32);
        assert!(report.violations.is_empty(), "seed {seed}, kill {kill}: {report:#?}");
        println!("kill {kill}: {} acknowledged, {} on the slave", report.acknowledged, report.stored);
        // The next acknowledgement shows that the slave has reconnected.
        group.master().start_and_wait();
    }
    finish(&group, &ledger, load);
}

#[test]
fn async_replication_loses_at_most_the_reported_lag() {
    let group = Group::start(&Setup { config: CONFIG, ..Setup::pair() });
    let kills = size(2, 30);
    let seed = seed();
    let ledger = Arc::new(Ledger::default());
    let mut load = Load::start(&ledger, &plan(&group));
    for kill in 0..kills {
        load_for_a_while(&ledger, &mut Random::nth(seed, kill));
        // Every second time the slave is left behind on purpose, so that there is something to lose.
        let behind = kill % 2 == 1;
        if behind {
            group.stall(Direction::ToClient);
            load_for_a_while(&ledger, &mut Random::nth(seed, kill));
        }
        // The order matters: the lag must be read after the log end, so that it covers everything up to that end.
        let written = group.master().end();
        let lag = group.master().metric(LAG, "").expect("a master that knows its slave") as u64;
        group.master().kill();
        load.stop();
        group.heal();
        until(
            &format!("seed {seed}, kill {kill}: the slave to have all but {lag} of {written} bytes"),
            || group.slave().end() + lag >= written,
        );
        let end = settled_end(&group);
        println!("kill {kill}: {written} written, a lag of {lag} shown, the slave ends at {end}");
        assert!(!behind || lag > 0, "seed {seed}, kill {kill}: a slave that gets nothing has no lag");
        let report = ledger.verify_before(&group.slave().addr(), TOPIC, QUEUES as i32, end);
        assert!(report.violations.is_empty(), "seed {seed}, kill {kill}: {report:#?}");
        group.master().start_and_wait();
        group.wait_until_linked();
        load = Load::start(&ledger, &plan(&group));
    }
    finish(&group, &ledger, load);
}

#[test]
fn a_slave_killed_again_and_again_while_it_catches_up_ends_with_the_same_bytes() {
    // So slow that it is never done between two kills.
    let config = [CONFIG, &[("haCatchUpBytesPerSecond", "2097152")]].concat();
    let group = Group::without_slaves(&Setup { config: &config, ..Setup::pair() });
    let kills = size(2, 30);
    let seed = seed();
    let ledger = Arc::new(Ledger::default());
    let load = Load::start(&ledger, &Plan { sizes: Sizes::Mixed, ..plan(&group) });
    until("the master to have a log", || (group.master().end() > (8 + 4 * kills) << 20).then_some(()));
    load.stop();
    let mut reached = Vec::new();
    for kill in 0..kills {
        group.slave().start();
        let moment = Duration::from_millis(Random::nth(seed, kill).below(400) as u64);
        let mut joined = None;
        until("the slave to make progress", || {
            let end = group.slave().replica().log().ok()?.end;
            let joined = joined.get_or_insert_with(|| (Instant::now(), end));
            (end > joined.1 && joined.0.elapsed() > moment).then(|| reached.push(end))
        });
        group.slave().kill();
    }
    assert!(reached.last() < Some(&group.master().end()), "it was done before the last kill: {reached:?}");
    group.slave().start_and_wait();
    let compared = group.assert_logs_identical();
    println!("killed at {reached:?}, {compared} bytes identical");
    assert_has_everything(&ledger, &group.slave().addr());
    assert_eq!(group.logged_warnings(TORN_WRITE), Vec::<String>::new());
}

/// Lets the load run until a random moment.
fn load_for_a_while(ledger: &Ledger, random: &mut Random) {
    let (start, before) = (Instant::now(), ledger.acknowledged());
    let moment = Duration::from_millis(200 + random.below(500) as u64);
    until("acknowledgements", || {
        (ledger.acknowledged() >= before + 200 && start.elapsed() >= moment).then_some(())
    });
}

/// Waits until a slave without a master has received the data in flight, and returns its log end.
fn settled_end(group: &Group) -> u64 {
    let mut before = None;
    until("the slave's log to stop growing", || {
        let end = group.slave().end();
        let still = before.replace(end) == Some(end);
        std::thread::sleep(Duration::from_millis(50));
        still.then_some(end)
    })
}

fn finish(group: &Group, ledger: &Arc<Ledger>, load: Load) {
    load_for_a_while(ledger, &mut Random::new(seed()));
    load.stop();
    let compared = group.assert_logs_identical();
    for member in [group.master(), group.slave()] {
        assert_has_everything(ledger, &member.addr());
    }
    println!("{} acknowledged, {compared} bytes identical", ledger.acknowledged());
    assert_eq!(group.logged_warnings(TORN_WRITE), Vec::<String>::new());
}
