//! Tests that servers notice a host whose packets vanish, and keep every peer that is only idle, suspended or not
//! reading. Each test has its own network namespace.

use std::net::SocketAddr;
use std::process::Command;
use std::time::{Duration, Instant};

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::{Fields, NoFields};
use serde_json::json;
use testkit::timed::bound;
use testkit::wait::{until, until_within};
use tests::command::{isolate_network, output};
use tests::connection::Connection;
use tests::group::name_server;
use tests::lone_broker::LoneBroker;
use tls::Socket;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::time::{sleep, timeout};

const LIVE_HOST: [u8; 4] = [127, 0, 0, 1];
const LOST_HOST: [u8; 4] = [192, 0, 2, 2];
/// More than the buffers of both ends hold.
const FLOOD_BYTES: usize = 64 << 20;

#[test]
fn a_socket_ends_when_its_peer_is_lost_and_only_then() {
    const TIMEOUT: Duration = Duration::from_secs(4);
    if !isolate_network() {
        return;
    }
    add_lost_host();
    tls::dead_peers::set_timeout(TIMEOUT);

    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
        let (mut idle, _peer) = connect(LOST_HOST).await;
        let (mut written_late, _peer) = connect(LOST_HOST).await;
        let (mut full, _peer) = connect(LOST_HOST).await;
        let (mut live_idle, mut idle_peer) = connect(LIVE_HOST).await;
        let (mut live_full, mut slow_peer) = connect(LIVE_HOST).await;
        let flood = vec![0; FLOOD_BYTES];

        let lost = async {
            timeout(Duration::from_millis(500), full.write_all(&flood)).await.expect_err("the window closes");
            cut();
            let cut_at = Instant::now();
            let ends = async {
                tokio::join!(
                    async { idle.read_u8().await.map(drop).map_err(|_| cut_at.elapsed()) },
                    async {
                        // This turns keepalive off just before it would end the connection.
                        sleep(TIMEOUT - Duration::from_millis(1500)).await;
                        let _ = written_late.write_u8(1).await;
                        written_late.read_u8().await.map(drop).map_err(|_| cut_at.elapsed())
                    },
                    async { full.write_all(&flood).await.map_err(|_| cut_at.elapsed()) },
                )
            };
            let ends = timeout(bound(TIMEOUT * 2), ends).await.expect("all connections end");
            println!("idle, written late, full: {ends:?}");
            assert!(ends.0.is_err() && ends.1.is_err() && ends.2.is_err());
        };
        let live = async {
            let read_late = async {
                sleep(TIMEOUT * 2).await;
                slow_peer.read_exact(&mut vec![0; FLOOD_BYTES]).await.unwrap();
            };
            tokio::join!(read_late, async { live_full.write_all(&flood).await.unwrap() });
            idle_peer.write_u8(7).await.unwrap();
            assert_eq!(live_idle.read_u8().await.unwrap(), 7);
        };
        tokio::join!(lost, live);
    });
}

#[test]
fn a_lost_consumer_leaves_its_group_but_keeps_its_locks() {
    if !isolate_network() {
        return;
    }
    add_lost_host();
    let broker = LoneBroker::start(&[("deadPeerTimeoutSeconds", "4")], 1024);
    let join = |host, id: &str| {
        let mut consumer = Connection::connect_from(host, &broker.server.addr()).unwrap();
        let heartbeat = json!({ "clientID": id, "consumerDataSet": [{ "groupName": "G" }] });
        call(&mut consumer, RequestCode::HEART_BEAT, &[], &heartbeat.to_string());
        consumer
    };
    let lock = |consumer: &mut Connection, id: &str| {
        let queue = json!({ "brokerName": "lone", "topic": "%RETRY%G", "queueId": 0 });
        let request = json!({ "clientId": id, "consumerGroup": "G", "mqSet": [queue] });
        call(consumer, RequestCode::LOCK_BATCH_MQ, &[], &request.to_string()).contains("%RETRY%G")
    };
    let _idle = join(LIVE_HOST, "idle");
    let mut lost = join(LOST_HOST, "lost");
    assert!(lock(&mut lost, "lost"));

    cut();
    let cut_at = Instant::now();
    // The broker notifies the lost consumer of this one.
    let mut successor = join(LIVE_HOST, "successor");
    until_within("the lost consumer to leave", bound(Duration::from_secs(7)), || {
        let list =
            call(&mut successor, RequestCode::GET_CONSUMER_LIST_BY_GROUP, &[("consumerGroup", "G")], "");
        list == r#"{"consumerIdList":["idle","successor"]}"#
    });
    println!("left after {:?}", cut_at.elapsed());
    assert!(!lock(&mut successor, "successor"), "the lost consumer may still be working");
}

#[test]
fn a_name_server_drops_a_lost_broker_early_and_keeps_a_suspended_one() {
    if !isolate_network() {
        return;
    }
    add_lost_host();
    let dir = tempfile::tempdir().unwrap();
    let slot = testkit::ports::Slot::take();
    let names = name_server(dir.path(), slot.offset);
    names.start_and_wait();
    let mut client = Connection::connect(&names.addr()).unwrap();
    let mut brokers = || call(&mut client, RequestCode::GET_BROKER_CLUSTER_INFO, &[], "");

    let suspended = LoneBroker::start(&[("namesrvAddr", &names.addr()), ("brokerIP1", "127.0.0.1")], 1024);
    until("the broker to register", || brokers().contains("lone"));
    suspended.server.suspend();

    let mut lost_client = Connection::connect_from(LOST_HOST, &names.addr()).unwrap();
    lost_client.call(RequestCode::GET_BROKER_CLUSTER_INFO, &NoFields, b"").unwrap();
    let mut lost = Connection::connect_from(LOST_HOST, &names.addr()).unwrap();
    let identity = [
        ("clusterName", "C"),
        ("brokerName", "vanishing"),
        ("brokerId", "0"),
        ("brokerAddr", "192.0.2.2:10911"),
        ("haServerAddr", "192.0.2.2:10912"),
        ("compressed", "false"),
    ];
    call(&mut lost, RequestCode::REGISTER_BROKER, &identity, "");
    assert!(brokers().contains("vanishing"));

    cut();
    let cut_at = Instant::now();
    until_within("the lost broker to leave", bound(Duration::from_secs(5)), || {
        !brokers().contains("vanishing")
    });
    println!("left after {:?}", cut_at.elapsed());
    assert!(brokers().contains("lone"));
    assert_eq!(connections_to_lost_host(), 1, "a client has more time than a broker");
    suspended.server.resume();
}

/// Gives this namespace a second address. Without it, the route discards packets, and no sender is told.
fn add_lost_host() {
    output(Command::new("ip").args(["address", "add", "192.0.2.2/32", "dev", "lo"]));
    output(Command::new("ip").args(["route", "add", "192.0.2.0/24", "dev", "lo"]));
}

fn cut() {
    output(Command::new("ip").args(["address", "delete", "192.0.2.2/32", "dev", "lo"]));
}

fn connections_to_lost_host() -> usize {
    output(Command::new("ss").args(["-Htn", "state", "established", "dst", "192.0.2.2"])).lines().count()
}

/// Returns the accepted end of a connection from `host`, and the other end.
async fn connect(host: [u8; 4]) -> (Socket, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let peer = TcpSocket::new_v4().unwrap();
    peer.bind(SocketAddr::from((host, 0))).unwrap();
    let peer = peer.connect(listener.local_addr().unwrap()).await.unwrap();
    (listener.accept().await.unwrap().0.into(), peer)
}

fn call(connection: &mut Connection, code: RequestCode, fields: &[(&str, &str)], body: &str) -> String {
    let response = connection.call(code, &Fields(fields), body.as_bytes()).unwrap();
    assert_eq!(response.code, ResponseCode::SUCCESS, "{}", response.remark);
    String::from_utf8(response.body).unwrap()
}
