//! What an administrator could still resend survives the removal of its broker group.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::names::CHECK_MAX_TIME_TOPIC;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::options::Options;
use tests::pending_messages::{HEARTBEAT, message};

use super::wire::{TOPIC, Wire, bodies, quick_manifest, run};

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
