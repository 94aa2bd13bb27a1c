//! Our slave replaces a Java master that is killed while it delivers: delayed messages of all levels, timers, transactions
//! and popped messages each come once.

use std::fs;
use std::process::Command;

use tests::cluster::Cluster;
use tests::group::{Group, Maker, Setup};
use tests::options::Options;
use tests::takeover::{CONFIG, JAVA, Pending};
use tests::wait::until;

use crate::LIMIT;

const POSITION: &str = "config/takeover.json";

#[test]
fn everything_that_waits_on_a_java_master_comes_once_after_a_takeover() {
    let config = [CONFIG, &[("brokerName", "broker-a"), ("brokerClusterName", "shop")]].concat();
    let setup = Setup { master: Maker::Java, config: &config, master_config: JAVA, ..Setup::default() };
    let group = Group::without_slaves(&setup);
    let pending = Pending::on(&group.master.addr(), || group.slave().start_and_wait());
    let store = group.slave().store();
    let position = until("a position", LIMIT, || {
        fs::read_to_string(store.join(POSITION)).ok().filter(|text| text.contains("Work@G"))
    });
    group.wait_until_linked();
    group.master.kill();
    assert!(group.slave().stop());

    std::thread::scope(|scope| {
        // The second knows only the log, as of a master that got far after it was last asked.
        for position in [&position, "{}"] {
            fs::write(store.join(POSITION), position).expect("our own folder");
            let (cluster, pending) = (promote(&group), &pending);
            scope.spawn(move || judge(&cluster, pending));
        }
    });
}

/// Starts a cluster, with a slave of its own, on a copy of the slave's store.
fn promote(group: &Group) -> Cluster {
    let store = group.slave().store();
    let (folder, archive) = (store.parent().expect("a folder"), store.with_extension("tgz"));
    let mut tar = Command::new("tar");
    tar.arg("czSf")
        .arg(&archive)
        .arg("-C")
        .arg(folder)
        .args(["--transform=s,^,data/shop-broker-0-0/,", "store"]);
    assert!(tar.status().expect("tar").success());
    let options = Options { replicas: 2, replication: "mode: Sync", config: CONFIG, ..Options::default() };
    Cluster::on(&(options.manifest("shop") + "    groupNameTemplate: broker-{letter}\n"), &archive)
}

fn judge(cluster: &Cluster, pending: &Pending) {
    let master = cluster.broker_member(0);
    println!("{}", cluster.log(&master).lines().find(|line| line.contains("took over")).expect("a takeover"));
    pending.judge(&cluster.broker(0), |name| tests::http::metric(cluster.health_port(&master), name, ""));
    cluster.assert_logs_identical();
}
