//! A commit or rollback ends every copy of a half message, and a failover does not postpone checks.

use protocol::codes::{RequestCode, ResponseCode};
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::connection::Response;
use tests::group::{Group, Setup};
use tests::options::Options;
use tests::pending_messages::{HEARTBEAT, physical};

use super::wire::{TOPIC, Wire, bodies};

const QUICK_CHECKS: &[(&str, &str)] = &[("transactionTimeOut", "100"), ("transactionCheckInterval", "200")];
pub const COMMIT: &str = "8";
const ROLLBACK: &str = "12";

pub fn send_half(wire: &mut Wire, id: &str, body: &str, born_ms: i64) -> Response {
    let properties = format!("TRAN_MSG\u{1}true\u{2}PGROUP\u{1}Paying\u{2}UNIQ_KEY\u{1}{id}\u{2}");
    let sent = wire.try_send(body, &properties, born_ms);
    assert_eq!(sent.code, ResponseCode::SUCCESS, "{}", sent.remark);
    sent
}

pub fn end(wire: &mut Wire, half: &Response, resolution: &str) {
    let physical = physical(half);
    let fields = [
        ("producerGroup", "Paying"),
        ("tranStateTableOffset", half.field("queueOffset")),
        ("commitLogOffset", &physical),
        ("commitOrRollback", resolution),
    ];
    wire.succeed(RequestCode::END_TRANSACTION, &fields, b"");
}

/// Connects a producer, and returns the physical offset of the first half message that the broker checks.
pub fn first_check(address: &str) -> String {
    let mut producer = Wire::to(address);
    producer.0.send(RequestCode::HEART_BEAT, &protocol::requests::NoFields, HEARTBEAT).unwrap();
    let (_, fields) = until("a check", || {
        producer.0.receive_request().ok().filter(|(code, _)| *code == RequestCode::CHECK_TRANSACTION_STATE)
    });
    fields.into_iter().find(|(name, _)| name == "commitLogOffset").unwrap().1
}

#[test]
fn no_copy_of_a_rolled_back_half_message_is_checked_on_any_broker_group() {
    let cluster =
        Cluster::start("copies", &Options { groups: 2, config: QUICK_CHECKS, ..Options::default() });
    let [mut first, mut second] = [0, 1].map(|group| Wire::to(&cluster.broker(group)));
    send_half(&mut first, "ID", "order", 1);
    send_half(&mut second, "ID", "order", 2);
    let last_attempt = send_half(&mut second, "ID", "order", 4);
    end(&mut second, &last_attempt, ROLLBACK);
    // A frozen broker reads an earlier attempt only now.
    send_half(&mut second, "ID", "order", 3);

    // Checks go out in the order of the log, so an open copy would come before this transaction.
    for (group, wire) in [(0, &mut first), (1, &mut second)] {
        let other = send_half(wire, "OTHER", "order", 5);
        assert_eq!(first_check(&cluster.broker(group)), physical(&other), "broker group {group}");
    }
}

#[test]
fn a_commit_delivers_once_and_leaves_other_transactions_with_its_message_id_open() {
    let group = Group::start(&Setup { config: QUICK_CHECKS, ..Setup::single() });
    let address = group.broker(0).addr();
    let mut wire = Wire::to(&address);
    send_half(&mut wire, "ID", "order", 1);
    let other_body = send_half(&mut wire, "ID", "another order", 1);
    let committed = send_half(&mut wire, "ID", "order", 2);
    end(&mut wire, &committed, COMMIT);
    let sent_again = send_half(&mut wire, "ID", "order", 3);

    assert_eq!(first_check(&address), physical(&other_body));
    end(&mut wire, &other_body, COMMIT);
    assert_eq!(first_check(&address), physical(&sent_again));
    assert_eq!(bodies(&wire.pull("G", TOPIC, 0)), ["order", "another order"]);
}

#[test]
fn a_new_master_checks_due_transactions_without_waiting_for_its_first_interval() {
    let config = &[("transactionTimeOut", "100"), ("transactionCheckInterval", "3600000")];
    let group = Group::start(&Setup { config, ..Setup::single() });
    let master = group.broker(0);
    let open = send_half(&mut Wire::to(&master.addr()), "ID", "order", 1);

    master.kill();
    master.start_and_wait();
    assert_eq!(first_check(&master.addr()), physical(&open));
}
