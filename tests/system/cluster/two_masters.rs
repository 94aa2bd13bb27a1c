//! Tests routing with two independent masters and two name servers, also after one master crashes.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::connection::Connection;
use tests::ledger::Ledger;
use tests::options::Options;

const TOPIC: &str = "Both";

#[test]
fn a_topic_on_two_masters_is_routed_by_both_name_servers_also_after_one_master_was_killed() {
    let cluster = Cluster::start("two", &Options { name_servers: 2, groups: 2, ..Options::default() });
    for group in 0..2 {
        create_topic(&cluster.broker(group));
    }
    for index in 0..2 {
        until("both masters in the route", || (routed(&cluster, index) == [true, true]).then_some(()));
    }
    let ledgers = [Ledger::default(), Ledger::default()];
    for (group, ledger) in (0..).zip(&ledgers) {
        let mut talk = Connection::connect(&cluster.broker(group)).expect("the broker serves");
        assert!(ledger.send(&mut talk, TOPIC, 1, 100).expect("the broker answers"));
    }

    cluster.kill(&cluster.broker_member(1));
    cluster.wait_ready(&cluster.broker_member(1));
    for index in 0..2 {
        until("the master to come back", || (routed(&cluster, index) == [true, true]).then_some(()));
    }
    for (group, ledger) in (0..).zip(&ledgers) {
        assert_eq!(ledger.judge(&cluster.broker(group), TOPIC, 4).violations, Vec::<String>::new());
    }
}

fn create_topic(broker: &str) {
    let fields = [
        ("topic", TOPIC),
        ("defaultTopic", "TBW102"),
        ("readQueueNums", "4"),
        ("writeQueueNums", "4"),
        ("perm", "6"),
        ("topicFilterType", "SINGLE_TAG"),
        ("topicSysFlag", "0"),
        ("order", "false"),
    ];
    let mut talk = Connection::connect(broker).expect("the broker serves");
    let response =
        talk.call(RequestCode::UPDATE_AND_CREATE_TOPIC, &Fields(&fields), b"").expect("the broker answers");
    assert_eq!(response.code, ResponseCode::SUCCESS, "{}", response.remark);
}

/// Returns, for each master, whether a name server routes the topic to it.
fn routed(cluster: &Cluster, index: u32) -> [bool; 2] {
    let mut talk = Connection::connect(&cluster.name_server(index)).expect("the name server serves");
    let response = talk.call(RequestCode::GET_ROUTEINFO_BY_TOPIC, &Fields(&[("topic", TOPIC)]), b"");
    let body = response.expect("the name server answers").body;
    let route = String::from_utf8_lossy(&body).into_owned();
    [0, 1].map(|group| route.contains(&cluster.broker(group)))
}
