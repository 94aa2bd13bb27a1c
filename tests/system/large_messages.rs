//! A large message that has to wait for memory keeps its place, and costs no healthy client its connection.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead};
use protocol::header::Serialization;
use protocol::requests::Fields;
use proxy::grpc::client::Channel;
use proxy::v2::{Code, ReceiveMessageResponse};
use rustix::process::Signal;
use testkit::wait::{DEADLINE, until};
use tests::amqp::*;
use tests::cluster::Cluster;
use tests::connection::Connection;
use tests::group::{Group, Setup};
use tests::options::Options;
use tests::proxy::Proxy;

use crate::frontends::fixture::{consume, receive_request, with_id};
use crate::memory_limits::gateway::amqp_link;
use crate::memory_limits::proxy::idle_consumer;
use crate::memory_limits::{LARGE, MIB, Queue, store};
use crate::mqtt::client::{Client, bytes, message};
use crate::mqtt::fixture::Fixture;

/// One caller's share of this has room for one large message.
const BUFFERS: (&str, &str) = ("maxBufferedBytes", "16MiB");
const MAX_SIZE: (&str, &str) = ("maxMessageSize", "12582912");
const SEGMENTS: (&str, &str) = ("mappedFileSizeCommitLog", "67108864");

fn start_cluster() -> Cluster {
    let cluster = Cluster::start("small", &Options { config: &[SEGMENTS, MAX_SIZE], ..Options::default() });
    until("a master", || cluster.routed_master(0));
    cluster
}

fn start_proxy() -> (Proxy, Cluster) {
    let cluster = start_cluster();
    store(&cluster.broker(0), "t", 100);

    let settings = [BUFFERS, ("grpcClientConsumerMinLongPollingTimeoutMillis", "0")];
    (Proxy::start(&cluster.name_server(0), &settings), cluster)
}

fn requests(cluster: &Cluster, code: &str) -> f64 {
    cluster.metric(&cluster.broker_member(0), "gantry_broker_requests_total", code)
}

/// A released message returns through the retry topic, after later ones.
fn assert_nothing_was_released(cluster: &Cluster) {
    assert_eq!(requests(cluster, "CHANGE_MESSAGE_INVISIBLETIME"), 0.0);
}

/// Encodes a send to the first queue of the topic `t`.
fn send_request(properties: &str, body: &[u8]) -> Vec<u8> {
    let fields = [
        ("a", "P"),
        ("b", "t"),
        ("c", "TBW102"),
        ("d", "4"),
        ("e", "0"),
        ("f", "0"),
        ("g", "0"),
        ("h", "0"),
        ("i", properties),
    ];
    let head = CommandHead::request(Serialization::Binary, RequestCode::SEND_MESSAGE_V2.0, 1_000);

    let mut request = Vec::new();
    frame::encode(&mut request, &head, &Fields(&fields), body);
    request
}

/// Returns a publisher that has sent most of a large message to a gateway with [`BUFFERS`].
fn use_half_of_the_memory(fixture: &Fixture) -> Client {
    let mut publisher = fixture.client();
    publisher.write(&bytes(message("t", vec![0; 10 * MIB]))[..9 * MIB]);
    until("half of the memory to be used", || fixture.metric("buffered_bytes", "") >= (8 * MIB) as f64);
    publisher
}

/// Returns a consumer of the topic `t` that has granted credit.
fn amqp_consumer(fixture: &Fixture) -> TcpStream {
    const WINDOW: &[u8] = b"\x70\0\x01\0\0";

    let source = list(0x28, &[&text("t")]);
    let mut consumer = amqp_link(fixture, 0, &attach("link", ZERO, YES, &source, NULL));
    consumer.write_all(&frame(0, &list(0x13, &[ZERO, WINDOW, ZERO, MANY, ZERO, ZERO, MANY]))).unwrap();
    consumer
}

/// Reads AMQP frames until each of the markers has arrived, and returns them in the order of their arrival.
fn read_markers<'a>(socket: &mut TcpStream, markers: &[&'a str]) -> Vec<&'a str> {
    let mut arrived = Vec::new();

    while arrived.len() < markers.len() {
        let mut size = [0; 4];
        socket.read_exact(&mut size).unwrap();
        let mut frame = vec![0; u32::from_be_bytes(size) as usize - 4];
        socket.read_exact(&mut frame).unwrap();

        let text = String::from_utf8_lossy(&frame);
        arrived.extend(markers.iter().filter(|marker| text.contains(**marker)));
    }
    arrived
}

#[test]
fn an_amqp_consumer_gets_its_messages_in_order_after_a_lack_of_memory() {
    for properties in ["", "__SHARDINGKEY\u{1}account\u{2}"] {
        let fixture = Fixture::with_cluster(start_cluster(), &[BUFFERS, MAX_SIZE]);
        let mut producer = Connection::connect(&fixture.cluster.broker(0)).unwrap();
        let mut send = |body: &[u8]| {
            producer.write(&send_request(properties, body)).unwrap();
            assert_eq!(producer.receive().unwrap().1.code, ResponseCode::SUCCESS);
        };

        let publisher = use_half_of_the_memory(&fixture);

        send(&[b"<first>", &*vec![7; MIB]].concat());
        let mut consumer = amqp_consumer(&fixture);
        until("the reader to give up waiting", || requests(&fixture.cluster, "NOTIFICATION") > 0.0);
        send(b"<second>");
        assert_nothing_was_released(&fixture.cluster);

        drop(publisher);
        assert_eq!(read_markers(&mut consumer, &["<first>", "<second>"]), ["<first>", "<second>"]);
    }
}

#[test]
fn an_amqp_consumer_gets_small_messages_while_others_use_the_memory_for_large_ones() {
    let fixture = Fixture::with_cluster(start_cluster(), &[BUFFERS, MAX_SIZE]);
    let _publisher = use_half_of_the_memory(&fixture);

    // Together, they are a large response.
    let markers = ["<1>", "<2>", "<3>", "<4>", "<5>"];
    let mut producer = Connection::connect(&fixture.cluster.broker(0)).unwrap();
    for marker in markers {
        producer.write(&send_request("", &[marker.as_bytes(), &[7; 30_000]].concat())).unwrap();
        assert_eq!(producer.receive().unwrap().1.code, ResponseCode::SUCCESS);
    }

    let mut consumer = amqp_consumer(&fixture);
    assert_eq!(read_markers(&mut consumer, &markers), markers);
    assert!(fixture.metric("buffered_bytes", "") >= (8 * MIB) as f64, "the publisher has lost its memory");
}

#[test]
fn shared_mqtt_subscriptions_pop_only_what_they_have_memory_for() {
    const GROUPS: usize = 4;
    // More than the subscribers' half of the memory, and than the kernel's buffers take.
    const BYTES: usize = 10 * MIB;
    let fixture = Fixture::with_cluster(start_cluster(), &[BUFFERS, MAX_SIZE]);
    let mut subscribers =
        Vec::from_iter((0..GROUPS).map(|group| fixture.subscriber(&format!("$share/g{group}/t"))));
    let mut publisher = fixture.client();

    // Afterwards, every subscription has a pop that waits.
    publisher.publish(message("t", "small"));
    subscribers.iter_mut().for_each(|subscriber| _ = subscriber.receive());

    publisher.publish(message("t", vec![7; BYTES]));
    until("a subscriber to get it", || {
        subscribers.iter_mut().any(|one| one.has_input(Duration::from_millis(10)))
    });
    std::thread::scope(|scope| {
        for subscriber in &mut subscribers {
            scope.spawn(|| assert_eq!(subscriber.receive().payload.len(), BYTES));
        }
    });
    assert_nothing_was_released(&fixture.cluster);
}

/// Lets one consumer stop reading a large message, and the other then receive it.
async fn receive_behind_a_stalled_stream(cluster: &Cluster, stalled: &Channel, healthy: &Channel) {
    while consume(healthy, "healthy", Duration::ZERO).await != Err(Code::MessageNotFound) {}
    store(&cluster.broker(0), "t", LARGE);
    let unread = stalled.start("ReceiveMessage", receive_request("stalled", DEADLINE)).await.unwrap();

    assert_eq!(consume(healthy, "healthy", DEADLINE).await, Ok(LARGE));
    assert!(unread.all::<ReceiveMessageResponse>().await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_grpc_receive_pops_only_what_it_has_memory_for() {
    let (proxy, cluster) = start_proxy();
    let stalled = idle_consumer(&proxy, "stalled").await;
    let healthy = idle_consumer(&proxy, "healthy").await;

    receive_behind_a_stalled_stream(&cluster, &stalled, &healthy).await;
    assert_nothing_was_released(&cluster);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stalled_grpc_stream_does_not_end_the_others_of_its_connection() {
    let (proxy, cluster) = start_proxy();
    let stalled = idle_consumer(&proxy, "stalled").await;

    receive_behind_a_stalled_stream(&cluster, &stalled, &with_id(&stalled, 1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_receive_from_several_broker_groups_gets_a_large_message_without_a_poll_time() {
    let cluster = Cluster::start("small", &Options { groups: 2, config: &[SEGMENTS], ..Options::default() });
    until("the masters", || cluster.routed_master(0).and(cluster.routed_master(1)));
    let fixture = Fixture::with_cluster(cluster, &[]);
    let settings = [("grpcClientConsumerMinLongPollingTimeoutMillis", "0")];
    let proxy = Proxy::start(&fixture.cluster.name_server(0), &settings);
    let consumer = idle_consumer(&proxy, "g").await;

    store(&fixture.cluster.broker(0), "t", LARGE);
    let is_received = async || consume(&consumer, "g", Duration::ZERO).await == Ok(LARGE);
    testkit::wait::asynchronous::until_within("the message", DEADLINE, is_received).await;
    assert_nothing_was_released(&fixture.cluster);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_receive_that_waits_for_memory_returns_the_message_of_its_slow_pop() {
    let cluster = Cluster::start("small", &Options { groups: 2, config: &[SEGMENTS], ..Options::default() });
    until("the masters", || cluster.routed_master(0).and(cluster.routed_master(1)));
    [0, 1].into_iter().for_each(|group| store(&cluster.broker(group), "t", 100));
    let settings = [BUFFERS, ("grpcClientConsumerMinLongPollingTimeoutMillis", "0")];
    let proxy = Proxy::start(&cluster.name_server(0), &settings);
    let stalled = idle_consumer(&proxy, "stalled").await;
    let healthy = idle_consumer(&proxy, "healthy").await;

    // The stalled stream has the memory, so the receive learns of the message but cannot pop it yet.
    store(&cluster.broker(0), "t", LARGE);
    let unread = stalled.start("ReceiveMessage", receive_request("stalled", DEADLINE)).await.unwrap();
    let receive = tokio::spawn(async move {
        loop {
            match consume(&healthy, "healthy", DEADLINE).await {
                // One of those that have created the topic.
                Ok(..LARGE) => {}
                result => return result,
            }
        }
    });
    tokio::time::sleep(Duration::from_secs(1)).await;

    // The pop that gets the memory hangs, and the next one finds a large message too.
    let slow = cluster.process(&cluster.broker_member(0)).unwrap();
    store(&cluster.broker(1), "t", LARGE);
    slow.signal(Signal::STOP);
    drop((unread, stalled));
    tokio::time::sleep(Duration::from_secs(2)).await;

    slow.signal(Signal::CONT);
    assert_eq!(receive.await.unwrap(), Ok(LARGE));
}

#[test]
fn a_client_that_stalls_behind_the_remoting_port_does_not_keep_the_memory_of_its_broker() {
    let config = [SEGMENTS, BUFFERS, ("writeTimeoutMillis", "3600000")];
    let cluster = Cluster::start("small", &Options { config: &config, ..Options::default() });
    until("a master", || cluster.routed_master(0));
    store(&cluster.broker(0), "t", LARGE);
    let proxy = Proxy::start(&cluster.name_server(0), &[("writeTimeoutMillis", "3600000")]);
    let queue = Queue { addr: &proxy.remoting_addr(), broker: "small-broker-0", topic: "t" };

    // Each requests more than the kernel's buffers take.
    let _stalled = [(); 2].map(|()| {
        let mut client = queue.connect();
        (0..16).for_each(|_| _ = queue.pull(&mut client, 0).unwrap());
        client
    });

    let mut healthy = queue.connect().with_timeout(DEADLINE).unwrap();
    for _ in 0..16 {
        queue.pull(&mut healthy, 0).unwrap();
        assert!(healthy.receive().unwrap().1.body.len() > LARGE);
    }
}

#[test]
fn a_slave_reads_a_large_response_while_a_large_send_awaits_its_own() {
    let config = [("maxMessageSize", "4MiB"), ("slaveReadEnable", "false"), BUFFERS, SEGMENTS];
    let group = Group::start(&Setup { config: &config, ..Setup::default() });
    let master = group.wait_healthy();
    let slave = group.broker(group.next(master));
    store(&group.broker(master).addr(), "t", 100);

    let queue = Queue { addr: &slave.addr(), broker: "", topic: "t" };
    let mut client = queue.connect().with_timeout(DEADLINE).unwrap();
    queue.pull(&mut client, 1).unwrap();
    let request = send_request("", &vec![7; LARGE]);
    let (most, rest) = request.split_at(request.len() - 1);
    client.write(most).unwrap();
    until("the send to have its memory", || {
        slave.metric("gantry_broker_buffered_bytes", "") >= Some(LARGE as f64)
    });

    store(&group.broker(master).addr(), "t", LARGE);
    client.write(rest).unwrap();
    let codes = [(); 2].map(|()| client.receive().unwrap().1.code);
    assert_eq!(codes, [ResponseCode::SUCCESS; 2]);
}

#[test]
fn the_remoting_port_passes_on_a_large_response_while_a_large_send_arrives() {
    let (proxy, cluster) = start_proxy();
    let queue = Queue { addr: &proxy.remoting_addr(), broker: "small-broker-0", topic: "t" };

    let mut client = queue.connect();
    queue.pull(&mut client, 1).unwrap();
    client.write(&send_request("", &vec![7; LARGE])[..LARGE]).unwrap();
    until("the send to have its memory", || {
        proxy.metric("gantry_proxy_remoting_buffered_bytes", "") >= Some(LARGE as f64)
    });

    store(&cluster.broker(0), "t", LARGE);
    assert!(client.receive().unwrap().1.body.len() > LARGE);
}
