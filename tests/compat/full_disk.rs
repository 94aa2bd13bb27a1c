//! Tests of a full disk: sends are rejected with a definite code, reads continue, no acknowledged message is lost, and
//! sends resume when space is freed.

use protocol::codes::ResponseCode;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::connection::Connection;
use tests::filler::Filler;
use tests::ledger::Ledger;
use tests::options::Options;

const TOPIC: &str = "Ledger";

#[test]
fn above_the_watermark_sends_are_rejected_and_reads_continue() {
    let disk = SmallDisk::start("watermark", 256, "67108864");
    let mut talk = disk.talk();
    assert_eq!(disk.send_many(&mut talk, 200), 200);
    let filler = disk.fill(u64::MAX);
    disk.until_rejected(&mut talk);
    let refused = disk.ledger.take_rejected();
    assert!(
        refused.iter().all(|response| response.code == ResponseCode::SERVICE_NOT_AVAILABLE),
        "{refused:?}"
    );
    disk.assert_nothing_lost();
    drop(filler);
    disk.until_accepted(&mut talk);
    assert_eq!(disk.send_many(&mut talk, 50), 50);
    disk.assert_nothing_lost();
}

#[test]
fn a_disk_that_sends_have_filled_loses_nothing_and_serves_again_when_there_is_space() {
    // The sends fill two segments and a part of the third.
    let disk = SmallDisk::start("filled", 64, "8388608");
    let mut talk = disk.talk();
    assert_eq!(disk.send_many(&mut talk, 20), 20);
    let filler = disk.fill(34 << 20);
    disk.until_rejected(&mut talk);
    let refused = disk.ledger.take_rejected();
    assert!(
        refused.iter().all(|response| response.code == ResponseCode::SERVICE_NOT_AVAILABLE),
        "{refused:?}"
    );
    disk.assert_nothing_lost();
    drop(filler);
    disk.until_accepted(&mut talk);
    assert_eq!(disk.send_many(&mut talk, 50), 50);
    disk.assert_nothing_lost();
}

#[test]
fn a_broker_killed_on_a_full_disk_starts_there_and_has_everything() {
    let disk = SmallDisk::start("killed", 128, "33554432");
    let mut talk = disk.talk();
    assert_eq!(disk.send_many(&mut talk, 100), 100);
    let _filler = disk.fill(u64::MAX);
    disk.until_rejected(&mut talk);
    let broker = disk.cluster.broker_member(0);
    disk.cluster.kill(&broker);
    disk.cluster.wait_ready(&broker);
    disk.assert_nothing_lost();
}

struct SmallDisk {
    cluster: Cluster,
    ledger: Ledger,
}

impl SmallDisk {
    fn start(name: &str, mib: u32, segment: &str) -> SmallDisk {
        let config = [("mappedFileSizeCommitLog", segment), ("cleanFileForciblyEnable", "false")];
        let options = Options { config: &config, small_disk: Some(mib), ..Options::default() };
        SmallDisk { cluster: Cluster::start(name, &options), ledger: Ledger::default() }
    }

    fn talk(&self) -> Connection {
        Connection::connect(&self.cluster.broker(0)).expect("the broker serves")
    }

    /// Sends and returns how many were accepted.
    fn send_many(&self, talk: &mut Connection, count: usize) -> usize {
        let send = |_: &usize| self.ledger.send(talk, TOPIC, 0, 10_000).expect("a response");
        (0..count).filter(send).count()
    }

    fn until_rejected(&self, talk: &mut Connection) {
        until("a send to be rejected", || (self.send_many(talk, 100) < 100).then_some(()));
    }

    fn until_accepted(&self, talk: &mut Connection) {
        until("a send to be accepted again", || (self.send_many(talk, 1) == 1).then_some(()));
        self.ledger.take_rejected();
    }

    /// Writes a file of `bytes` bytes, or until the disk is full.
    fn fill(&self, bytes: u64) -> Filler {
        Filler::write(&self.cluster.data(), |written| written >= bytes)
    }

    fn assert_nothing_lost(&self) {
        let report = self.ledger.judge(&self.cluster.broker(0), TOPIC, 1);
        assert!(report.violations.is_empty(), "{report:#?}");
    }
}
