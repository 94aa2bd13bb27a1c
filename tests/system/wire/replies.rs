//! Tests request-reply: a reply reaches only the requester, and its sender gets a success response only after that.

use std::io::Result;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::properties;
use protocol::requests::Fields;
use tests::connection::Connection;
use tests::lone_broker::LoneBroker;
use tests::replies::{reply, request, take};

const REQUESTS: &str = protocol::names::BENCHMARK_TOPIC;
const REPLIES: &str = "DefaultCluster_REPLY_TOPIC";

fn start<const N: usize>(settings: &[(&str, &str)]) -> (LoneBroker, [Connection; N]) {
    let broker = LoneBroker::start(settings, 1024);
    let talks = [(); N].map(|()| Connection::connect(&broker.server.addr()).expect("the broker serves"));
    (broker, talks)
}

fn heartbeat(talk: &mut Connection, client: &str) -> Result<()> {
    let body =
        format!(r#"{{"clientID":"{client}","producerDataSet":[{{"groupName":"P"}}],"consumerDataSet":[]}}"#);
    talk.call(RequestCode::HEART_BEAT, &Fields(&[]), body.as_bytes()).map(drop)
}

fn failure(replier: &mut Connection) -> Result<String> {
    let (_, response) = replier.receive()?;
    assert_eq!(response.code, ResponseCode::SYSTEM_ERROR, "{response:?}");
    Ok(response.remark)
}

#[test]
fn replies_are_stored_and_reach_a_requester_that_has_sent_no_heartbeat_yet() -> Result<()> {
    let (_broker, [mut requester, mut replier]) = start(&[]);
    request(&mut requester, REQUESTS, "asks")?;
    let bodies = [1, 2, 3].map(|n| vec![n; 300_000]);
    bodies.iter().try_for_each(|body| reply(&mut replier, REPLIES, "asks", body))?;
    for (offset, body) in (0..).zip(bodies) {
        let pushed = take(&mut requester, ResponseCode::SUCCESS)?;
        assert!(pushed.body == body, "reply {offset} has another body");
        assert_eq!(properties::get(pushed.field("properties"), "CORRELATION_ID"), Some("42"));
        assert_eq!(pushed.field("bornHost"), replier.local_addr()?.to_string());
        let (_, response) = replier.receive()?;
        assert_eq!((response.code, response.number("queueOffset")), (ResponseCode::SUCCESS, offset));
    }
    Ok(())
}

#[test]
fn a_client_that_passes_a_request_on_does_not_get_its_reply() -> Result<()> {
    let (_broker, [mut requester, mut known, mut unknown, mut replier]) = start(&[]);
    heartbeat(&mut requester, "asks")?;
    heartbeat(&mut known, "passes")?;
    request(&mut known, REQUESTS, "asks")?;
    request(&mut unknown, REQUESTS, "asks")?;
    for (talk, client) in [(&mut requester, "asks"), (&mut known, "passes")] {
        reply(&mut replier, REPLIES, client, client.as_bytes())?;
        assert_eq!(take(talk, ResponseCode::SUCCESS)?.body, client.as_bytes());
    }
    Ok(())
}

#[test]
fn a_reply_that_does_not_arrive_fails_with_the_reason() -> Result<()> {
    let (_broker, [mut requester, mut replier]) = start(&[("maxRelayed", "1")]);
    heartbeat(&mut requester, "asks")?;
    reply(&mut replier, REPLIES, "asks", b"refused")?;
    take(&mut requester, ResponseCode::SYSTEM_BUSY)?;
    assert!(failure(&mut replier)?.starts_with("push reply message fail"));

    reply(&mut replier, REPLIES, "asks", b"never answered")?;
    reply(&mut replier, REPLIES, "asks", b"one too many")?;
    assert!(failure(&mut replier)?.contains("maxRelayed"));
    drop(requester);
    assert!(failure(&mut replier)?.contains("closed its connection"));

    reply(&mut replier, REPLIES, "asks", b"late")?;
    assert_eq!(failure(&mut replier)?, "push reply message fail, channel of <asks> not found.");
    Ok(())
}
