//! Tests changing the replication mode at runtime, and the requests that a slave rejects.

use std::sync::Arc;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use tests::connection::Connection;
use tests::group::{Group, Setup};
use tests::ledger::{Ledger, send};

use crate::replication::{CONFIG, TOPIC, assert_has_everything};

#[test]
fn mode_change_at_runtime_applies_from_the_next_send() {
    let group = Group::start(&Setup { config: CONFIG, ..Setup::pair() });
    let ledger = Arc::new(Ledger::default());
    let mut talk = Connection::connect(&group.master().addr()).expect("the master serves");
    let mut send = || ledger.send(&mut talk, TOPIC, 0, 100).expect("the master answers");
    group.cut();
    assert!(send(), "asynchronous: nobody waits for a slave");
    set(&group, "brokerRole=SYNC_MASTER\ninSyncReplicas=2\nslaveTimeout=1000\n");
    assert!(!send(), "synchronous: acknowledged without the slave");
    assert_eq!(ledger.late(ResponseCode::FLUSH_SLAVE_TIMEOUT), 1);
    set(&group, "brokerRole=ASYNC_MASTER\n");
    assert!(send(), "asynchronous again");
    group.heal();
    group.assert_logs_identical();
    set(&group, "brokerRole=SYNC_MASTER\nslaveTimeout=60000\n");
    assert!(send(), "synchronous, with the slave");
    assert_has_everything(&ledger, &group.slave().addr());
    assert_eq!(group.logged_warnings(&[]), Vec::<String>::new());
}

#[test]
fn slave_rejects_sends_and_changes_with_java_remarks() {
    let group = Group::start(&Setup { config: CONFIG, ..Setup::pair() });
    let mut talk = Connection::connect(&group.slave().addr()).expect("the slave serves");
    let response = send(&mut talk, TOPIC, 0, 1, 100).expect("the slave answers");
    assert_eq!(response.code, ResponseCode::SYSTEM_BUSY);
    assert_eq!(response.remark, "[REJECTREQUEST]system busy, start flow control for a while");
    let topic = [
        ("topic", "New"),
        ("defaultTopic", "TBW102"),
        ("readQueueNums", "4"),
        ("writeQueueNums", "4"),
        ("perm", "6"),
        ("topicFilterType", "SINGLE_TAG"),
        ("topicSysFlag", "0"),
        ("order", "false"),
    ];
    let response = talk.call(RequestCode::UPDATE_AND_CREATE_TOPIC, &Fields(&topic), b"").expect("an answer");
    assert_eq!(response.code, ResponseCode::SYSTEM_ERROR);
    assert_eq!(
        response.remark,
        "Can't modify topic or subscription group from slave broker, please execute it from master broker."
    );
}

fn set(group: &Group, properties: &str) {
    let mut talk = Connection::connect(&group.master().addr()).expect("the master serves");
    let response = talk
        .call(RequestCode::UPDATE_BROKER_CONFIG, &Fields(&[]), properties.as_bytes())
        .expect("the master answers");
    assert_eq!(response.code, ResponseCode::SUCCESS, "{properties}: {}", response.remark);
}
