//! Tests a master that crashes right after responding. With sync double write, its slave has everything that was
//! acknowledged and continues from there.

use broker::log::role::TargetRole;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::{self, Decoded};
use testkit::campaign::size;

use crate::support::member::Member;
use crate::support::{Response, Wire, until, with_deadline};

const DOUBLE_WRITE: [(&str, &str); 3] =
    [("brokerRole", "SYNC_MASTER"), ("inSyncReplicas", "2"), ("slaveTimeout", "60000")];
/// Number of requests of each kind: explicit topic creation, group creation, and topic creation by a send.
const REQUESTS: usize = 200;

/// Returns how many masters die in a test. The second one has itself recovered from a crash or been promoted.
fn masters() -> usize {
    size(2, 20)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slave_has_every_acknowledged_topic_and_group() {
    let (m, s) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mut master = Member::start(m.path(), &DOUBLE_WRITE).await;
    let slave = Member::start_slave(s.path(), &[], &master).await;
    for round in 0..masters() {
        slave.wait_caught_up(&master).await;
        let mut wire = master.connect().await;
        for n in round * REQUESTS / masters()..(round + 1) * REQUESTS / masters() {
            let (created, group, sent) = (format!("Made{n}"), format!("G{n}"), format!("Sent{n}"));
            let body = format!(r#"{{"groupName":"{group}"}}"#);
            let code = RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP;
            // The slave's state at the time of the response is what would survive if the master crashed now.
            assert_eq!(wire.create_topic(&created, "1", "6").await.code, ResponseCode::SUCCESS);
            assert!(slave.broker.topics.get(&created).is_some(), "{created}");
            assert_eq!(wire.call(code, &[], body.as_bytes()).await.code, ResponseCode::SUCCESS);
            assert!(slave.broker.groups.get(&group).is_some(), "{group}");
            assert_eq!(wire.put(&sent, "x", "").await.code, ResponseCode::SUCCESS);
            let has = |topic| slave.broker.store.queue(topic, 0).is_some_and(|queue| queue.next() == 1);
            assert!(slave.broker.topics.get(&sent).is_some() && has(&sent), "{sent}");
        }
        let last = format!("Last{round}");
        assert_eq!(wire.create_topic(&last, "1", "6").await.code, ResponseCode::SUCCESS);
        master.kill().await;
        assert!(slave.broker.topics.get(&last).is_some(), "{last}");
        master = Member::start(m.path(), &DOUBLE_WRITE).await;
        slave.set_master(master.addr, master.ha);
    }
    slave.stop().await;
    master.stop().await;
}

/// Number of pending messages of each kind when a master crashes.
const WAITING: usize = 40;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn next_master_delivers_pending_messages_once_and_keeps_transaction_outcomes() {
    // Every second delayed message is being delivered when the master crashes.
    let common = [&DOUBLE_WRITE[1..], &[("messageDelayLevel", "0s 1s")]].concat();
    let mut dirs = vec![tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
    let mut master = Member::start(dirs[0].path(), &[&DOUBLE_WRITE[..1], &common].concat()).await;
    let mut slave = Member::start_slave(dirs[1].path(), &common, &master).await;
    let mut expected = Vec::new();
    for round in 0..masters() {
        slave.wait_caught_up(&master).await;
        let (mut wire, mut halves) = (master.connect().await, Vec::new());
        for number in 0..WAITING {
            let body = format!("{round} {number:02} delayed");
            let delayed = wire.put("T", &body, &format!("DELAY\u{1}{}\u{2}", 1 + number % 2)).await;
            assert_eq!(delayed.code, ResponseCode::SUCCESS, "{delayed:?}");
            expected.push(body);
            let half = format!("{round} {number:02} paid");
            halves.push(wire.put("T", &half, "TRAN_MSG\u{1}true\u{2}PGROUP\u{1}P\u{2}").await);
            expected.extend((number % 2 == 0).then_some(half));
            if number % 4 < 2 {
                assert_eq!(end(&mut wire, &halves[number], number).await, ResponseCode::SUCCESS);
            }
        }
        master.kill().await;
        with_deadline("the slave leads", slave.broker.switch(TargetRole::Master)).await;
        master = slave;
        dirs.push(tempfile::tempdir().unwrap());
        slave = Member::start_slave(dirs[dirs.len() - 1].path(), &common, &master).await;
        let mut wire = master.connect().await;
        // Producers repeat their earlier commits and rollbacks, and send the outstanding ones.
        for (number, half) in halves.iter().enumerate() {
            let ended =
                async { while end(&mut wire, half, number).await == ResponseCode::SERVICE_NOT_AVAILABLE {} };
            with_deadline("the new master knows which transactions are open", ended).await;
        }
        expected.sort();
        until("all pending messages are delivered", || bodies(&master).len() >= expected.len()).await;
        assert_eq!(bodies(&master), expected, "after {round} others");
    }
    slave.stop().await;
    master.stop().await;
}

/// Commits every second half and rolls the others back.
async fn end(wire: &mut Wire, half: &Response, number: usize) -> ResponseCode {
    let physical = i64::from_str_radix(&half.field("msgId")[16..], 16).unwrap().to_string();
    let fields = [
        ("producerGroup", "P"),
        ("tranStateTableOffset", half.field("queueOffset")),
        ("commitLogOffset", &physical),
        ("commitOrRollback", if number.is_multiple_of(2) { "8" } else { "12" }),
        ("transactionId", half.field("transactionId")),
    ];
    wire.call(RequestCode::END_TRANSACTION, &fields, b"").await.code
}

/// Returns the sorted bodies of the messages in topic T.
fn bodies(member: &Member) -> Vec<String> {
    let (store, mut entries) = (&member.broker.store, Vec::new());
    store.queue("T", 0).unwrap().entries(0, usize::MAX, true, &mut entries).unwrap();
    let body = |entry: &store::Entry| {
        let bytes = store.read_record(entry.physical).unwrap();
        let Decoded::Record(record) = message::decode(&bytes, bytes.len()) else { panic!() };
        String::from_utf8(record.body.to_vec()).unwrap()
    };
    let mut bodies: Vec<String> = entries.iter().map(body).collect();
    bodies.sort();
    bodies
}
