//! Tests that a topic created by a request or a first send is known to the name server by the time of the response.
//! Consumers that start then, such as the Go client's, fail without a route.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use tests::connection::Connection;
use tests::ledger::send;

use crate::wire::cluster;

const TOPICS: usize = 20;

#[test]
fn new_topic_has_a_route_when_the_first_response_arrives() {
    let cluster = cluster("known");
    let [mut broker, mut name_server] =
        [cluster.broker(0), cluster.name_server(0)].map(|addr| Connection::connect(&addr).expect("a server"));
    let mut late = Vec::new();
    for n in 0..TOPICS {
        let (sent, created) = (format!("Sent{n}"), format!("Made{n}"));
        assert_eq!(send(&mut broker, &sent, 0, 1, 64).expect("an answer").code, ResponseCode::SUCCESS);
        let fields = [("topic", &*created), ("readQueueNums", "1"), ("writeQueueNums", "1"), ("perm", "6")];
        let response = broker.call(RequestCode::UPDATE_AND_CREATE_TOPIC, &Fields(&fields), b"");
        assert_eq!(response.expect("an answer").code, ResponseCode::SUCCESS);
        for topic in [sent, created] {
            let route = RequestCode::GET_ROUTEINFO_BY_TOPIC;
            let response = name_server.call(route, &Fields(&[("topic", &topic)]), b"").expect("an answer");
            if response.code != ResponseCode::SUCCESS {
                late.push(topic);
            }
        }
    }
    assert!(late.is_empty(), "unknown right after the answer: {late:?}");
}
