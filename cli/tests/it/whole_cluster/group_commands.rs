//! Tests of `gantry group` and `gantry transaction` on a healthy cluster and with members down.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::thread::JoinHandle;

use protocol::bodies::cluster_info::ClusterInfo;
use protocol::codes::RequestCode;
use protocol::frame::{self, CommandHead, Decoded};
use protocol::header::{FLAG_RESPONSE, Serialization};
use protocol::json::JsonBody;
use protocol::requests::Fields;
use serde_json::Value;
use testkit::wait::DEADLINE;

use crate::whole_cluster::{A, B, Cluster};

const GROUP: &str = "app";

/// A raw remoting connection to a server.
struct Connection {
    stream: TcpStream,
    buffer: Vec<u8>,
}

impl Connection {
    fn connect(address: &str) -> Connection {
        let stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(DEADLINE)).unwrap();
        Connection { stream, buffer: Vec::new() }
    }

    fn write(&mut self, head: &CommandHead<'_>, fields: &[(&str, &str)], body: &[u8]) {
        let mut out = Vec::new();
        frame::encode(&mut out, head, &Fields(fields), body);
        self.stream.write_all(&out).unwrap();
    }

    /// Returns the code, opaque and body of the next frame, and whether it is a response. Returns `None` at the end of
    /// the stream.
    fn next(&mut self) -> Option<(i32, i32, Vec<u8>, bool)> {
        loop {
            if let Decoded::Frame(frame, used) = frame::decode(&self.buffer) {
                let (head, body) = (&frame.header, frame.body.to_vec());
                let next = (head.code, head.opaque, body, head.is_response());
                self.buffer.drain(..used);
                return Some(next);
            }
            let mut chunk = [0; 4096];
            match self.stream.read(&mut chunk) {
                Ok(read @ 1..) => self.buffer.extend_from_slice(&chunk[..read]),
                _ => return None,
            }
        }
    }

    /// Sends a request, asserts that it succeeds, and returns the response body.
    fn call(&mut self, code: RequestCode, fields: &[(&str, &str)], body: &[u8]) -> Vec<u8> {
        self.write(&CommandHead::request(Serialization::Json, code.0, 1), fields, body);
        loop {
            let (result, _, body, is_response) = self.next().unwrap();
            if is_response {
                assert_eq!(result, 0, "{code}");
                return body;
            }
        }
    }
}

/// Returns the address of a broker group's master.
fn master(cluster: &Cluster, group: &str) -> String {
    let name_server = format!("127.0.0.1:{}", 9876 + cluster.place.offset);
    let info = Connection::connect(&name_server).call(RequestCode::GET_BROKER_CLUSTER_INFO, &[], b"");
    ClusterInfo::decode(&info).unwrap().broker_addr_table[group].broker_addrs[&0].clone()
}

/// Starts a client that is a producer and a consumer of the group with one queue. It reports its running info until its
/// connection closes.
fn member(address: &str, id: &str, wanted: &str, queue: i32) -> (TcpStream, JoinHandle<()>) {
    let mut connection = Connection::connect(address);
    let subscription = format!(r#"[{{"topic":"orders","subString":"{wanted}"}}]"#);
    let beat = format!(
        r#"{{"clientID":"{id}","producerDataSet":[{{"groupName":"payments"}}],
            "consumerDataSet":[{{"groupName":"{GROUP}","subscriptionDataSet":{subscription}}}]}}"#
    );
    connection.call(RequestCode::HEART_BEAT, &[], beat.as_bytes());
    let info = format!(
        r#"{{"mqTable":{{{{"brokerName":"{A}","queueId":{queue},"topic":"orders"}}:{{}}}},"subscriptionSet":{subscription}}}"#
    );
    connection.stream.set_read_timeout(None).unwrap();
    let stream = connection.stream.try_clone().unwrap();
    let serve = move || {
        while let Some((code, opaque, _, is_response)) = connection.next() {
            if !is_response && code == RequestCode::GET_CONSUMER_RUNNING_INFO.0 {
                let head = CommandHead {
                    flag: FLAG_RESPONSE,
                    ..CommandHead::request(Serialization::Json, 0, opaque)
                };
                connection.write(&head, &[], info.as_bytes());
            }
        }
    };
    (stream, std::thread::spawn(serve))
}

fn sum(rows: &[Value], of: &str) -> i64 {
    rows.iter().map(|row| row[of].as_i64().unwrap()).sum()
}

fn unread(cluster: &Cluster, group: &str) -> i64 {
    sum(&cluster.json(&format!("group describe {group}")), "unread")
}

/// Commits the group's offsets for all 16 messages of topic `orders`, then runs every group and transaction command.
pub fn healthy(cluster: &Cluster) {
    let empty = cluster.run_ok("group list").stdout;
    assert_eq!(empty, "GROUP  TOPICS  CONSUMERS  LAG  WAITING  STATE\n");
    for queue in cluster.json("topic describe orders") {
        let (number, end) = (queue["queue"].to_string(), queue["max_offset"].to_string());
        let fields =
            [("consumerGroup", GROUP), ("topic", "orders"), ("queueId", &number), ("commitOffset", &end)];
        let broker = master(cluster, queue["broker"].as_str().unwrap());
        Connection::connect(&broker).call(RequestCode::UPDATE_CONSUMER_OFFSET, &fields, b"");
    }
    let listed = cluster.json("group list");
    assert_eq!((&listed[0]["group"], &listed[0]["unread"], listed.len()), (&GROUP.into(), &0.into(), 1));

    let planned = cluster.json("group reset app --to earliest --dry-run");
    assert_eq!((sum(&planned, "again"), unread(cluster, GROUP)), (16, 0), "only planned");
    let reset = cluster.run_ok("group reset app --to earliest").stdout;
    assert!(reset.ends_with("group app is reset: 16 messages will be redelivered, 0 skipped\n"), "{reset}");
    assert_eq!(unread(cluster, GROUP), 16);
    assert_eq!(sum(&cluster.json("group reset app --to latest --topic orders"), "skipped"), 16);
    let one = cluster.json(&format!("group reset app --to 0 --topic orders --queue 0 --broker {A}"));
    assert_eq!((one.len(), unread(cluster, GROUP)), (1, sum(&one, "again")));
    assert_eq!(sum(&cluster.json("group skip app"), "skipped"), sum(&one, "again"));
    let outside = cluster.run("group reset app --to 1000 --topic orders");
    assert!(
        outside.stderr.starts_with("gantry: offset 1000 is not in queue 0 of topic orders on"),
        "{}",
        outside.stderr
    );

    let copied = cluster.run_ok("group copy app other");
    assert!(copied.stderr.contains("group other did not exist, and was created"), "{}", copied.stderr);
    assert_eq!(unread(cluster, "other"), 0);
    for command in
        ["group describe gone", "group clients gone", "group reset gone --to earliest", "group copy gone app"]
    {
        let rejected = cluster.run(command);
        let why = "gantry: consumer group gone does not exist; gantry group list shows those that do\n";
        assert_eq!((rejected.status, rejected.stderr.as_str()), (1, why), "{command}");
    }

    let broker = master(cluster, A);
    let members = [member(&broker, "one", "*", 0), member(&broker, "two", "paid", 1)];
    let clients = cluster.run_ok("group clients app");
    assert!(
        clients.stderr.contains(r#"topic orders, so some miss messages: "*" by one, "paid" by two"#),
        "{}",
        clients.stderr
    );
    let holders: Vec<_> =
        cluster.json("group describe app").iter().map(|queue| queue["client"].clone()).collect();
    assert_eq!(holders[..3], ["one".into(), "two".into(), Value::Null]);
    transactions(cluster, &broker);
    created_and_deleted(cluster);
    for (connection, responder) in members {
        connection.shutdown(std::net::Shutdown::Both).unwrap();
        responder.join().unwrap();
    }
}

/// A change keeps the settings that it does not name, and only a group without members can be deleted.
fn created_and_deleted(cluster: &Cluster) {
    let defaults = cluster.json("group create brief");
    let changed = cluster.json("group create brief --retries 3");
    assert!(changed.len() == 2 && changed != defaults, "{changed:?}");
    assert_ne!(cluster.json("group create brief --consume false"), changed);
    assert_eq!(cluster.json("group create brief --consume true"), changed);
    cluster.run_ok("group copy app brief");
    cluster.run_ok("group delete brief");
    for (group, why) in [
        ("brief", "does not exist"),
        (GROUP, "has 2 connected consumers"),
        ("TOOLS_CONSUMER", "belongs to the brokers"),
    ] {
        let rejected = cluster.run(&format!("group delete {group}"));
        assert!(rejected.status == 1 && rejected.stderr.contains(why), "{}", rejected.stderr);
    }
}

/// Tests the transaction commands with a half message that is never resolved.
fn transactions(cluster: &Cluster, broker: &str) {
    let properties = "TRAN_MSG\u{1}true\u{2}PGROUP\u{1}payments\u{2}UNIQ_KEY\u{1}T1\u{2}KEYS\u{1}k\u{2}";
    let fields = [
        ("a", "payments"),
        ("b", "orders"),
        ("c", "TBW102"),
        ("d", "4"),
        ("e", "0"),
        ("f", "4"),
        ("g", "1700000000000"),
        ("h", "0"),
        ("i", properties),
        ("j", "0"),
    ];
    Connection::connect(broker).call(RequestCode::SEND_MESSAGE_V2, &fields, b"paid");
    let counted = cluster.json("transaction list");
    assert_eq!(
        (counted.len(), &counted[0]["producer_group"], &counted[0]["open"]),
        (1, &"payments".into(), &1.into())
    );
    assert_eq!(counted[0]["producers"], 2);
    let listed = cluster.json("transaction list payments");
    assert_eq!(
        (&listed[0]["id"], &listed[0]["state"], &listed[0]["topic"]),
        (&"T1".into(), &"open".into(), &"orders".into())
    );
    let shown = cluster.run_ok("transaction describe T1").stdout;
    assert!(shown.contains("keys            k\n") && shown.contains("content         4 B\n"), "{shown}");
    assert_eq!(cluster.run_ok("transaction check T1").stdout, "status check requested for transaction T1\n");
    cluster.run_ok("topic create decided");
    for (id, command, result) in
        [("T3", "commit T3", "committed"), ("T4", "rollback T4 --yes", "rolled back")]
    {
        let properties = properties.replace("T1", id);
        let fields = fields.map(|(name, value)| match name {
            "b" => (name, "decided"),
            "i" => (name, &*properties),
            _ => (name, value),
        });
        Connection::connect(broker).call(RequestCode::SEND_MESSAGE_V2, &fields, id.as_bytes());
        let unconfirmed = cluster.run(&format!("transaction rollback {id}")).stderr;
        assert!(unconfirmed.contains("confirm with --yes"), "{unconfirmed}");
        assert_eq!(cluster.json(&format!("transaction {command}"))[0]["result"], result);
    }
    assert_eq!(cluster.run_ok("consume decided").stdout.lines().count(), 1);
    cluster.run_ok("topic delete decided");
    let unknown = cluster.run("transaction check T2");
    assert!(
        unknown.stderr.starts_with("gantry: no transaction T2 is open or was discarded"),
        "{}",
        unknown.stderr
    );
}

/// With the first group's master down, commands work on the other group, and reads use the slave.
pub fn master_down(cluster: &Cluster) {
    for command in ["group list", "group describe app"] {
        let result = cluster.run_ok(command);
        assert!(
            result.stderr.starts_with(&format!("gantry: no master is registered for {A}")),
            "{command}: {}",
            result.stderr
        );
    }
    assert_eq!(cluster.json("group list")[0]["group"], GROUP);
    let reset = cluster.run_ok("group reset app --to earliest --output json");
    assert!(
        reset.stderr.contains(&format!("no master is registered for {A}: the offsets there are unchanged")),
        "{}",
        reset.stderr
    );
    assert!(reset.stdout.lines().all(|row| row.contains(B)), "{}", reset.stdout);
    let rejected = cluster.run(&format!("group reset app --to earliest --broker {A}"));
    assert!(
        rejected.stderr.contains(&format!("no master is registered for {A}; nothing is done")),
        "{}",
        rejected.stderr
    );
    let open = cluster.run_ok("transaction list");
    assert!(
        open.stderr.contains(&format!("no master is registered for {A}: only it knows")),
        "{}",
        open.stderr
    );
}

/// All commands work with a slave down.
pub fn slave_down(cluster: &Cluster) {
    let before = unread(cluster, GROUP);
    assert!(before > 0);
    assert_eq!(sum(&cluster.json("group skip app"), "skipped"), before);
    assert_eq!(unread(cluster, GROUP), 0);
    cluster.run_ok("group copy app third");
}

/// All commands work with one of two name servers down.
pub fn name_server_down(cluster: &Cluster) {
    assert_eq!(cluster.json("group list").len(), 3);
    assert_eq!(cluster.json("transaction list payments").len(), 1, "the restarted master recovered it");
}
