//! Tests that a slave resets its log, with a warning, if the master has already deleted the segments it needs next.

use std::sync::Arc;

use testkit::retention::DELETE_OLDEST;
use testkit::wait::until;
use tests::group::{Group, Setup};
use tests::ledger::Ledger;
use tests::load::{Load, Plan};
use tests::replica::bounds;

use crate::replication::{CONFIG, plan};

#[test]
fn slave_behind_the_masters_retention_resets_its_log_and_warns() {
    // A disk that is soon full, on which the master drops its oldest segments.
    let group = Group::start(&Setup {
        master_disk: Some(64),
        config: CONFIG,
        master_config: &[
            ("diskMaxUsedSpaceRatio", "40"),
            ("diskSpaceCleanForciblyRatio", "50"),
            ("diskSpaceWarningLevelRatio", "90"),
            DELETE_OLDEST,
        ],
        ..Setup::pair()
    });
    let ledger = Arc::new(Ledger::default());
    let load = Load::start(&ledger, &Plan { sizes: 10_000.into(), ..plan(&group) });
    // The slave must have data: an empty slave starts at the master's first offset without a warning.
    until("messages on both", || {
        let on_the_slave = bounds(&group.slave().addr()).is_ok_and(|(_, end)| end > 0);
        (ledger.acknowledged() > 100 && on_the_slave).then_some(())
    });
    group.slave().kill();
    let end = group.master().end();
    until("the master to drop what the slave needs next", || {
        bounds(&group.master().addr()).is_ok_and(|(begin, _)| begin > end).then_some(())
    });
    load.stop();
    group.slave().start_and_wait();
    group.wait_until_linked();
    let compared = group.assert_logs_identical();
    let (begin, _) = bounds(&group.slave().addr()).expect("the slave serves");
    assert!(compared > 0 && begin > end, "the slave begins at {begin}, and had had the log up to {end}");
    let warnings = group.logged_warnings(&[]);
    println!("{}", warnings.join("\n"));
    assert!(warnings.iter().any(|line| line.contains("WARN") && line.starts_with("group-1")), "{warnings:?}");
}
