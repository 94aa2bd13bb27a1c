//! Tests of the proxy's remoting port in front of real brokers. Those with access control are in
//! `failover/acl/remoting_port.rs`.

use std::io::ErrorKind;
use std::time::Duration;

use protocol::codes::{RequestCode as Code, ResponseCode};
use protocol::requests::{ConsumerGroup, Fields, NoFields};
use rustix::process::Signal;
use serde_json::{Value, json};
use testkit::wait::{DEADLINE, until};
use tests::cluster::Cluster;
use tests::connection::{Connection, Response};
use tests::group::{Group, NAME, Setup};
use tests::options::Options;
use tests::proxy::Proxy;

const SUCCESS: ResponseCode = ResponseCode::SUCCESS;
const UNAVAILABLE: ResponseCode = ResponseCode::SERVICE_NOT_AVAILABLE;

#[test]
fn new_master_knows_the_consumers_without_another_heartbeat() {
    let group = Group::start(&Setup::default());
    let master = group.wait_healthy();
    let proxy = Proxy::start(&group.names.addr(), &[]);

    let mut client = connect(&proxy.remoting_addr());
    let groups = [json!({"groupName": "Running"}), json!({"groupName": "Stopped"})];
    let heartbeat = json!({"clientID": "c", "consumerDataSet": groups}).to_string();
    until("a heartbeat", || {
        client.call(Code::HEART_BEAT, &NoFields, heartbeat.as_bytes()).unwrap().code == SUCCESS
    });
    let stopped = Fields(&[("clientID", "c"), ("consumerGroup", "Stopped")]);
    assert_eq!(client.call(Code::UNREGISTER_CLIENT, &stopped, b"").unwrap().code, SUCCESS);

    group.broker(master).kill();
    let mut successor = connect(&group.broker(group.wait_for_successor(master)).addr());
    let mut consumers = |name: &str| {
        let request = ConsumerGroup { consumer_group: name.into() };
        let response = successor.call(Code::GET_CONSUMER_CONNECTION_LIST, &request, b"").unwrap();
        let list = protocol::json::parse(&response.body).unwrap_or_default();
        list["connectionSet"][0]["clientAddr"].clone()
    };

    let address = json!(client.local_addr().unwrap());
    until("the consumer, with its own address", || consumers("Running") == address);
    until("a send on the same connection", || send(&mut client, NAME, 1).code == SUCCESS);
    assert_eq!(consumers("Stopped"), Value::Null);

    drop(client);
    until("the consumer to leave its group", || consumers("Running").is_null());
}

#[test]
fn frozen_master_delays_no_other_group_and_takes_bounded_memory() {
    const BYTES: usize = 256 << 10;
    const FLOOD: usize = 200;
    let cluster = start_cluster(2, "{ enabled: true, replicas: 1 }");
    let mut client = connect(&cluster.proxy_remoting());
    for group in ["port-broker-0", "port-broker-1"] {
        until("both groups", || send(&mut client, group, 1).code == SUCCESS);
    }

    let frozen = cluster.process(&cluster.broker_member(0)).unwrap();
    frozen.signal(Signal::STOP);
    for _ in 0..FLOOD {
        client.send(Code::SEND_MESSAGE_V2, &Fields(&send_fields("port-broker-0")), &vec![0; BYTES]).unwrap();
    }
    until("the other group", || send(&mut client, "port-broker-1", 1).code == SUCCESS);

    let refused = send(&mut client, "port-broker-0", 1);
    assert!(refused.code == UNAVAILABLE && refused.remark.contains("does not respond"), "{refused:?}");
    let buffered = cluster.metric("port-proxy-0", "gantry_proxy_remoting_buffered_bytes", "");
    assert!(buffered < (4 << 20) as f64, "{buffered} bytes wait for the frozen master");

    frozen.signal(Signal::CONT);
    until("the first group again", || send(&mut client, "port-broker-0", 1).code == SUCCESS);
}

#[test]
fn client_that_does_not_read_stops_its_master_and_loses_no_response() {
    const PULLS: usize = 400;
    let cluster = start_cluster(1, "{ enabled: true, replicas: 1, config: { maxBufferedBytes: 8Mi } }");
    let mut client = connect(&cluster.proxy_remoting());
    until("a large message", || send(&mut client, "port-broker-0", 200 << 10).code == SUCCESS);

    // The responses are ten times the proxy's budget.
    let fields = [
        ("bname", "port-broker-0"),
        ("consumerGroup", "G"),
        ("topic", "T"),
        ("queueId", "0"),
        ("queueOffset", "0"),
        ("maxMsgNums", "1"),
        ("sysFlag", "4"),
        ("subscription", "*"),
        ("commitOffset", "0"),
        ("suspendTimeoutMillis", "0"),
        ("subVersion", "0"),
    ];
    let mut sent =
        Vec::from_iter((0..PULLS).map(|_| client.send(Code::PULL_MESSAGE, &Fields(&fields), b"").unwrap()));
    until("the proxy to wait for the client", || {
        cluster.metric("port-proxy-0", "gantry_proxy_remoting_buffered_bytes", "") > 0.0
    });
    std::thread::sleep(Duration::from_millis(500));

    while !sent.is_empty() {
        let (opaque, response) = client.receive().unwrap();
        assert!(response.code == SUCCESS && response.body.len() > 200 << 10, "{:?}", response.remark);
        sent.remove(sent.iter().position(|waiting| *waiting == opaque).unwrap());
    }
}

#[test]
fn manifest_can_turn_the_port_off() {
    let cluster = start_cluster(1, "{ enabled: true, replicas: 1, remoting: { enabled: false } }");
    cluster.proxy();

    let refused = Connection::connect(&format!("127.0.0.1:{}", 8080 + cluster.port_offset()));
    assert_eq!(refused.err().map(|error| error.kind()), Some(ErrorKind::ConnectionRefused));
    assert!(cluster.printed().iter().all(|line| !line.contains("remoting")), "{:?}", cluster.printed());
}

fn start_cluster(groups: u32, proxy: &str) -> Cluster {
    Cluster::from_manifest(&format!(
        "{}  proxy: {proxy}\n",
        Options { groups, ..Options::default() }.manifest("port")
    ))
}

fn connect(addr: &str) -> Connection {
    Connection::connect(addr).unwrap().with_timeout(DEADLINE).unwrap()
}

fn send_fields(group: &str) -> [(&str, &str); 9] {
    [
        ("a", "P"),
        ("b", "T"),
        ("c", "TBW102"),
        ("d", "4"),
        ("e", "0"),
        ("f", "0"),
        ("g", "1"),
        ("h", "0"),
        ("n", group),
    ]
}

fn send(connection: &mut Connection, group: &str, bytes: usize) -> Response {
    connection.call(Code::SEND_MESSAGE_V2, &Fields(&send_fields(group)), &vec![0; bytes]).unwrap()
}
