//! What an administrator could still resend survives the removal of its broker group, and the loss of a master.

use std::fs;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::names::CHECK_MAX_TIME_TOPIC;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::group::{Group, Setup};
use tests::options::Options;
use tests::pending_messages::{HEARTBEAT, message};
use tests::server::Server;

use super::wire::{TOPIC, Wire, bodies, quick_manifest, run};
use crate::failover::fault::replace_disk;

/// A disk that soon deletes consumed messages.
const SMALL_DISK: &[(&str, &str)] = &[
    ("mappedFileSizeCommitLog", "128KiB"),
    ("maxMessageSize", "32KiB"),
    ("storeSpaceBytes", "4MiB"),
    ("diskMaxUsedSpaceRatio", "75"),
    ("diskSpaceCleanForciblyRatio", "85"),
    ("diskSpaceWarningLevelRatio", "90"),
];

/// Sends a message on which the group `G` fails for good.
fn add_dead_letter(wire: &mut Wire, body: &str) {
    let offset = wire.send(body, &format!("UNIQ_KEY\u{1}{body}\u{2}")).number("queueOffset");
    let received = wire.pull("G", TOPIC, offset);
    wire.send_back("G", &received[0], "-1");
    wire.commit("G", offset + 1);
}

/// Stores a dead letter, and fills the disk with consumed messages until only a copy of the dead letter is left.
fn add_carried_dead_letter(master: &Server) {
    let mut wire = Wire::to(&master.addr());
    add_dead_letter(&mut wire, "carried");

    let filler = "x".repeat(30_000);
    until("the first segment to be deleted", || {
        let offset = wire.send(&filler, "").number("queueOffset");
        wire.commit("G", offset + 1);
        master.metric("gantry_broker_log_begin_bytes", "") > Some(0.0)
    });
}

/// Gives a broker room for the whole log from its next start on.
fn expand_disk(broker: &Server) {
    broker.set("storeSpaceBytes", "64MiB");
}

fn dead_letter_at(broker: &Server, offset: i64) -> Option<String> {
    let letters = Wire::to(&broker.addr()).pull("admin", "%DLQ%G", offset);
    letters.into_iter().next().map(|letter| letter.body)
}

#[test]
fn dead_letters_and_discarded_transactions_survive_a_scale_in() {
    let config = &[
        ("writeGraceMillis", "0"),
        ("transactionTimeOut", "100"),
        ("transactionCheckInterval", "100"),
        ("transactionCheckMax", "1"),
    ];
    let options = Options { groups: 2, config, ..Options::default() };
    let mut cluster = Cluster::from_manifest(&quick_manifest(&options));
    run(&cluster, &["topic", "create", TOPIC]);
    run(&cluster, &["topic", "create", "Probe", "--ordered=false"]);

    let mut leaving = Wire::to(&cluster.broker(1));
    let failed = ["a", "b", "c"];
    failed.iter().for_each(|body| _ = leaving.send(body, &format!("UNIQ_KEY\u{1}{body}\u{2}")));
    let received = leaving.consume("G");
    received[..2].iter().for_each(|message| leaving.send_back("G", message, "-1"));
    leaving.commit("G", 2);

    // The producer never answers its check.
    leaving.succeed(RequestCode::HEART_BEAT, &[], HEARTBEAT);
    leaving.send("undecided", "TRAN_MSG\u{1}true\u{2}PGROUP\u{1}Paying\u{2}UNIQ_KEY\u{1}T1\u{2}");
    until("the transaction to be discarded", || !leaving.pull("admin", CHECK_MAX_TIME_TOPIC, 0).is_empty());

    let removed = cluster.process(&cluster.broker_member(1)).unwrap();
    cluster.edit(&quick_manifest(&Options { groups: 1, ..options }));
    until("the broker group to be read-only", || {
        let probe = leaving.call(RequestCode::SEND_MESSAGE_V2, &message("Probe", "0", "1", ""), b"x");
        probe.code == ResponseCode::NO_PERMISSION
    });
    // The drain would wait for a reader of the probes that were stored.
    leaving.succeed(RequestCode::DELETE_TOPIC_IN_BROKER, &[("topic", "Probe")], b"");
    leaving.send_back("G", &received[2], "-1");
    leaving.commit("G", 3);
    until("the broker group to be removed", || !removed.is_running());

    let mut staying = Wire::to(&cluster.broker(0));
    assert_eq!(bodies(&staying.pull("admin", "%DLQ%G", 0)), failed);
    assert_eq!(bodies(&staying.pull("admin", CHECK_MAX_TIME_TOPIC, 0)), ["undecided"]);

    // An interrupted move is repeated, and must not list a dead letter twice.
    let records = tests::ledger::pull(&mut staying.0, "admin", "%DLQ%G", 0, 0, 0).unwrap().body;
    staying.succeed(RequestCode::STORE_DEAD_LETTERS, &[], &records);
    assert_eq!(bodies(&staying.pull("admin", "%DLQ%G", 0)), failed);

    staying.join("G", Default::default());
    run(&cluster, &["dead-letters", "resend", "G", "--group-only"]);
    assert_eq!(bodies(&staying.pull("G", "%RETRY%G", 0)), failed);
}

#[test]
fn a_dead_letter_that_was_resent_before_a_scale_in_is_not_resent_again() {
    let options = Options { groups: 2, config: &[("writeGraceMillis", "0")], ..Options::default() };
    let mut cluster = Cluster::from_manifest(&quick_manifest(&options));
    run(&cluster, &["topic", "create", TOPIC]);
    let resend = ["dead-letters", "resend", "G", "--group-only"];

    // The resent copy is consumed, and disappears with its broker group.
    let mut leaving = Wire::to(&cluster.broker(1));
    leaving.join("G", Default::default());
    add_dead_letter(&mut leaving, "resent");
    run(&cluster, &resend);
    let commit = [("consumerGroup", "G"), ("topic", "%RETRY%G"), ("queueId", "0"), ("commitOffset", "1")];
    leaving.succeed(RequestCode::UPDATE_CONSUMER_OFFSET, &commit, b"");
    add_dead_letter(&mut leaving, "waiting");

    let removed = cluster.process(&cluster.broker_member(1)).unwrap();
    cluster.edit(&quick_manifest(&Options { groups: 1, ..options }));
    until("the broker group to be removed", || !removed.is_running());

    let mut staying = Wire::to(&cluster.broker(0));
    assert_eq!(bodies(&staying.pull("admin", "%DLQ%G", 0)), ["resent", "waiting"]);
    staying.join("G", Default::default());
    run(&cluster, &resend);
    assert_eq!(bodies(&staying.pull("G", "%RETRY%G", 0)), ["waiting"]);
}

#[test]
fn a_fixed_master_gets_a_carried_dead_letter_back_from_a_slave_that_joined_late() {
    let group = Group::without_slaves(&Setup { config: SMALL_DISK, ..Setup::pair() });
    let master = group.master();
    add_carried_dead_letter(master);

    let end = master.end();
    expand_disk(group.slave());
    group.slave().start_and_wait();
    until("the slave to have the log", || group.slave().end() >= end);

    master.kill();
    fs::remove_dir_all(master.store()).unwrap();
    expand_disk(master);
    master.set("expectedSlaves", "1");
    master.start_and_wait();
    assert_eq!(dead_letter_at(master, 0).as_deref(), Some("carried"));
}

#[test]
fn dead_letters_survive_failovers_to_slaves_that_joined_late() {
    let group = Group::start(&Setup { config: SMALL_DISK, ..Setup::default() });
    add_carried_dead_letter(group.broker(group.wait_healthy()));

    // The slaves get only the copy, and no record of the dead-letter queue.
    let master = group.wait_healthy();
    let slave = group.next(master);
    for member in [slave, group.next(slave)] {
        expand_disk(group.broker(member));
        replace_disk(&group, member);
        group.wait_healthy();
    }

    let fail_over = || {
        let master = group.wait_healthy();
        group.broker(master).kill();
        group.wait_for_successor(master);
        group.broker(master).start();
        group.broker(group.wait_healthy())
    };
    let master = fail_over();
    assert_eq!(dead_letter_at(master, 0).as_deref(), Some("carried"));
    add_dead_letter(&mut Wire::to(&master.addr()), "new");

    let master = fail_over();
    let letters = [0, 1].map(|offset| dead_letter_at(master, offset));
    assert_eq!(letters, ["carried", "new"].map(|body| Some(body.to_owned())));
}
