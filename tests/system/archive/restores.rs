//! Tests that a restore gives the state of a time: as a copy, and in the same archive.

use archive::target::format_time;
use protocol::bodies::archive::ArchiveReason;
use testkit::campaign::{seed, size};
use testkit::random::Random;
use tests::connection::Connection;
use tests::group::Setup;
use tests::ledger;
use tests::pending_messages::CONFIG;

use crate::archive::history::History;
use crate::archive::site::Site;
use crate::archive::storage::Storage;
use crate::failover::state::succeed;

#[test]
fn after_master_kills_a_copy_has_the_state_of_any_time() {
    let (storage, setup) = (Storage::directory().encrypted(), Setup { config: CONFIG, ..Setup::default() });
    let history = History::record(&Site::start("source", &storage, &setup), size(2, 50));
    storage.verify();
    let period_ms = history.period_ms.clone();
    let mut random = Random::new(seed());
    for _ in 0..size(2, 20) {
        let time_ms = period_ms.start + random.below(period_ms.end - period_ms.start);
        history.assert_restored(&Site::copy(&storage, Some(time_ms), &setup), time_ms);
    }
}

#[test]
fn a_promotion_continues_the_archive_from_an_earlier_time_and_keeps_the_later_times_restorable() {
    let storage = Storage::directory().encrypted();
    let setup = Setup { members: 2, config: CONFIG, ..Setup::default() };
    let history = History::record(&Site::start("lost", &storage, &setup), 0);
    let (early_ms, late_ms) = (history.period_ms.start, history.period_ms.end);

    let late = format_time(late_ms);
    let config = &[CONFIG, &[("restoreTime", &*late)]].concat();
    let site = Site::start("new", &storage, &Setup { config, ..setup });
    site.wait_reason(ArchiveReason::Standby);
    // The administrator changes their mind while the cluster is a standby.
    site.set("restoreTime", &format_time(early_ms));
    site.promote();
    history.assert_restored(&site, early_ms);
    succeed(&site.wait_primary().addr(), |talk| ledger::send(talk, "Afterwards", 0, 7, 100));
    site.wait_archived();
    drop(site);
    storage.verify();

    history.assert_restored(&Site::copy(&storage, Some(late_ms), &setup), late_ms);
    let latest = Site::copy(&storage, None, &setup);
    let mut talk = Connection::connect(&latest.wait_primary().addr()).unwrap();
    assert_eq!(
        ledger::messages(&ledger::pull(&mut talk, "judge", "Afterwards", 0, 0, 0).unwrap().body)[0],
        (0, 7)
    );
}
