//! A broker without replicas has damaged records: all others stay usable.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use testkit::wait::until;
use tests::connection::{Connection, Response};
use tests::ledger::pull;
use tests::lone_broker::LoneBroker;
use tests::takeover::{pop_once, send};

use crate::failover::damage::corrupt;

const TOPIC: &str = "Work";
const MESSAGES: u64 = 60;

#[test]
fn without_a_copy_consumers_read_up_to_the_damage_and_can_skip_it() {
    let broker = LoneBroker::start(&[], 1024);
    let server = &broker.server;
    let mut talk = Connection::connect(&server.addr()).expect("a broker");
    let padding = format!("padding\u{1}{}\u{2}", "x".repeat(500));
    (0..MESSAGES).for_each(|id| _ = send(&mut talk, TOPIC, id, &padding));
    assert!(server.stop());
    // Within records of queue 0. Intact records are delivered even if they share the block.
    corrupt(&server.store(), 12_000);
    server.start_and_wait();
    let mut talk = Connection::connect(&server.addr()).expect("a broker");

    let front = pull(&mut talk, "reader", TOPIC, 0, 0, 0).expect("a response");
    assert_eq!(front.code, ResponseCode::SUCCESS, "{}", front.remark);
    let first = front.number("nextBeginOffset");
    assert!((5..20).contains(&first), "{first}");
    // A pop starts at queue 0, and ends at the damage.
    assert_eq!(pop_once(&mut talk, 60_000).1.len() as i64, first);
    let mut code_at = |offset| pull(&mut talk, "reader", TOPIC, 0, offset, 0).expect("a response").code;
    let after =
        (first..).find(|offset| code_at(*offset) != ResponseCode::SYSTEM_ERROR).expect("an intact message");
    assert_eq!(code_at(after), ResponseCode::SUCCESS);
    let named = format!("{TOPIC} queue 0 offsets {first} to {}", after - 1);
    until("the messages to be named", || server.log().contains(&named).then_some(()));

    // `gantry group reset` needs the statistics, which have the store time of the message before the group's offset.
    let group = [("consumerGroup", "reader"), ("group", "reader"), ("topic", TOPIC), ("queueId", "0")];
    let mut call = |code, field: (&str, &str)| -> Response {
        let response = talk.call(code, &Fields(&[&group[..], &[field]].concat()), b"").expect("a response");
        assert_eq!(response.code, ResponseCode::SUCCESS, "{code}: {}", response.remark);
        response
    };
    for offset in [first, first + 1, after] {
        call(RequestCode::UPDATE_CONSUMER_OFFSET, ("commitOffset", &offset.to_string()));
        call(RequestCode::GET_CONSUME_STATS, ("unused", ""));
        call(RequestCode::QUERY_CONSUME_TIME_SPAN, ("unused", ""));
    }
    assert_eq!(call(RequestCode::SEARCH_OFFSET_BY_TIMESTAMP, ("timestamp", "0")).number("offset"), 0);
}
