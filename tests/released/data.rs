//! Describes a running cluster as lines of text: queues with message checksums, committed offsets, users, KV
//! entries, supported requests and metric names.

use std::collections::BTreeSet;
use std::io::{Error, Result};

use protocol::codes::{RequestCode, ResponseCode};
use protocol::json;
use protocol::requests::Fields;
use serde_json::Value;
use testkit::http;
use tests::cluster::Cluster;
use tests::connection::Connection;
use tests::ledger::{bound, pull};

/// Returns the data of every master.
pub fn of_masters(cluster: &Cluster) -> BTreeSet<String> {
    let mut lines = BTreeSet::new();
    for group in 0..cluster.topology().0 {
        let mut master = Connection::connect(&cluster.broker(group)).unwrap();
        queues(&mut master, group, &mut lines).unwrap();
        offsets(&mut master, group, &mut lines).unwrap();
        let mut master = master.signing(Some(cluster.inner_user()));
        subscriptions(&mut master, group, &mut lines).unwrap();
        users(&mut master, group, &mut lines).unwrap();
    }
    lines
}

/// Returns the data of every master, and the requests and metrics of a broker and a name server.
pub fn snapshot(cluster: &Cluster) -> BTreeSet<String> {
    let mut lines = of_masters(cluster);
    lines.insert(kv_config(cluster).unwrap());
    let members = [
        ("broker", cluster.broker(0), cluster.broker_member(0)),
        ("name server", cluster.name_server(0), cluster.name_server_member(0)),
    ];
    for (who, address, member) in members {
        lines.extend(supported_requests(&address).map(|code| format!("request {who} {}", code.name())));
        let metrics = http::get(cluster.health_port(&member), "/metrics").unwrap();
        let names = metrics.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next());
        lines.extend(names.map(|name| format!("metric {who} {name}")));
    }
    lines
}

/// Returns the name server's KV configuration, with its timestamps and deletions.
fn kv_config(cluster: &Cluster) -> Result<String> {
    let mut names = Connection::connect(&cluster.name_server(0))?;
    let whole = [("namespace", "any"), ("gantryWhole", "true")];
    let response = names.call(RequestCode::GET_KVLIST_BY_NAMESPACE, &Fields(&whole), b"")?;
    Ok(format!("kv {}", String::from_utf8_lossy(&response.body)))
}

fn queues(master: &mut Connection, group: u32, lines: &mut BTreeSet<String>) -> Result<()> {
    let topics = table(master, RequestCode::GET_ALL_TOPIC_CONFIG)?;
    for (topic, config) in topics["topicConfigTable"].as_object().unwrap() {
        // Members write to their own topics at every start.
        if topic.starts_with("rmq_sys_") {
            continue;
        }
        let attributes = serde_json::from_value(config["attributes"].clone()).unwrap();
        if let Some(state) = queue_list::LayoutState::read(&attributes).unwrap() {
            lines.insert(format!("list {group} {topic}: {:?}", state.attributes()));
        }

        for queue in 0..config["readQueueNums"].as_i64().unwrap() as i32 {
            let first = bound(master, RequestCode::GET_MIN_OFFSET, topic, queue)?;
            let end = bound(master, RequestCode::GET_MAX_OFFSET, topic, queue)?;
            if end == 0 {
                continue;
            }
            let sum = sum(master, topic, queue, first..end)?;
            lines.insert(format!("queue {group} {topic} {queue}: {first} to {end}, sum {sum:08x}"));
        }
    }
    Ok(())
}

/// Returns the CRC of all records of a queue. Pulls return records exactly as stored in the log.
fn sum(master: &mut Connection, topic: &str, queue: i32, offsets: std::ops::Range<i64>) -> Result<u32> {
    let (mut sum, mut next) = (crc32fast::Hasher::new(), offsets.start);
    while next < offsets.end {
        let response = pull(master, "released", topic, queue, next, 0)?;
        assert_eq!(response.code, ResponseCode::SUCCESS, "{topic} {queue} at {next}: {}", response.remark);
        sum.update(&response.body);
        next = response.number("nextBeginOffset");
    }
    Ok(sum.finalize())
}

fn offsets(master: &mut Connection, group: u32, lines: &mut BTreeSet<String>) -> Result<()> {
    let table = table(master, RequestCode::GET_ALL_CONSUMER_OFFSET)?;
    for (consumers, queues) in table["offsetTable"].as_object().unwrap() {
        let queues = queues.as_object().unwrap().iter();
        lines.extend(queues.map(|(queue, offset)| format!("offset {group} {consumers} {queue}: {offset}")));
    }
    Ok(())
}

/// Lists users and ACLs. The lines include passwords, which appear only if they can still be decrypted.
fn users(master: &mut Connection, group: u32, lines: &mut BTreeSet<String>) -> Result<()> {
    for (word, code) in [("user", RequestCode::LIST_USER), ("rights", RequestCode::LIST_ACL)] {
        // An empty list has no body.
        let all = json::parse(&master.call(code, &Fields(&[]), b"")?.body).unwrap_or_default();
        lines.extend(all.as_array().into_iter().flatten().map(|one| format!("{word} {group} {one}")));
    }
    Ok(())
}

fn subscriptions(master: &mut Connection, group: u32, lines: &mut BTreeSet<String>) -> Result<()> {
    let response = master.call(RequestCode::GET_SUBSCRIPTIONS, &Fields(&[]), b"{}")?;
    let mut page = json::parse(&response.body).map_err(Error::other)?;
    for (key, subscription) in page["subscriptions"].as_object_mut().unwrap() {
        // The start after a kill adds them.
        subscription.as_object_mut().unwrap().retain(|field, _| field != "pendingResets");
        lines.insert(format!("subscription {group} {key}: {subscription}"));
    }
    Ok(())
}

fn table(master: &mut Connection, code: RequestCode) -> Result<Value> {
    let response = master.call(code, &Fields(&[]), b"")?;
    assert_eq!(response.code, ResponseCode::SUCCESS, "{code}: {}", response.remark);
    json::parse(&response.body).map_err(Error::other)
}

/// Returns the request codes that a server supports, by sending each without fields and filtering out
/// `REQUEST_CODE_NOT_SUPPORTED`.
fn supported_requests(address: &str) -> impl Iterator<Item = RequestCode> {
    let known = |code: &RequestCode| {
        let response = Connection::connect(address).unwrap().call(*code, &Fields(&[]), b"");
        response.unwrap_or_else(|error| panic!("{code} to {address}: {error}")).code
            != ResponseCode::REQUEST_CODE_NOT_SUPPORTED
    };
    RequestCode::ALL.iter().copied().filter(known).collect::<Vec<_>>().into_iter()
}
