//! Tests of a complete name server over real sockets, with requests from brokers, clients and tools.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use daemon::signals::Shutdown;
use namesrv::{Config, Listeners, RunError};
use protocol::bodies::broker_member_group::BrokerMemberGroupResponse;
use protocol::bodies::cluster_info::ClusterInfo;
use protocol::bodies::data_version::DataVersion;
use protocol::bodies::kv_table::KvTable;
use protocol::bodies::queue_layout::{ServedLayouts, TopicNames};
use protocol::bodies::register_broker::{RegisterBrokerBody, body_crc32};
use protocol::bodies::route::{QueueData, TopicRouteData};
use protocol::bodies::topic_config::{TopicConfig, TopicConfigSerializeWrapper};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead, Decoded};
use protocol::header::Serialization;
use protocol::json::JsonBody;
use protocol::requests::{BrokerIdentity, EncodeExt, Fields, NoFields, RegisterBroker};
use remoting::{Client, ClientOptions, Response};
use testkit::wait::asynchronous::until_within;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

/// Shorter than the server's own timeouts, so that no test passes by waiting for those.
const CALL_TIMEOUT: Duration = Duration::from_secs(20);

struct Server {
    addr: SocketAddr,
    additional: BTreeMap<String, SocketAddr>,
    http: SocketAddr,
    shutdown: Shutdown,
    task: JoinHandle<Result<(), RunError>>,
    dir: tempfile::TempDir,
}

impl Server {
    async fn start(settings: &str) -> Self {
        Self::start_in(tempfile::tempdir().unwrap(), settings).await
    }

    async fn start_in(dir: tempfile::TempDir, settings: &str) -> Self {
        let text = format!("kvConfigPath={}\n{settings}", dir.path().join("kv.json").display());
        let config = Config::from_properties(&daemon::config::parse(&text).unwrap()).unwrap();
        let remoting = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let http = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (mut sockets, mut additional) = (Vec::new(), BTreeMap::new());
        for (listener, _) in &config.listener_ports {
            let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
            additional.insert(listener.clone(), socket.local_addr().unwrap());
            sockets.push((listener.clone(), socket));
        }
        let (addr, http_addr) = (remoting.local_addr().unwrap(), http.local_addr().unwrap());
        let shutdown = Shutdown::new();
        let task = tokio::spawn(namesrv::run(
            config,
            Listeners { remoting, additional: sockets, http: Some(http) },
            shutdown.clone(),
        ));
        Self { addr, additional, http: http_addr, shutdown, task, dir }
    }

    async fn stop(self) -> tempfile::TempDir {
        self.shutdown.trigger();
        self.task.await.unwrap().unwrap();
        self.dir
    }

    async fn client(&self) -> Client {
        Client::connect(&self.addr.to_string(), ClientOptions::default()).await.unwrap()
    }

    /// Connects a client to an additional listener.
    async fn client_at(&self, listener: &str) -> Client {
        Client::connect(&self.additional[listener].to_string(), ClientOptions::default()).await.unwrap()
    }

    async fn get(&self, path: &str) -> String {
        testkit::http::get_async(self.http.port(), path).await.unwrap()
    }
}

async fn call(client: &Client, code: RequestCode, ext: &impl EncodeExt, body: &[u8]) -> Response {
    client.call(code, ext, body, CALL_TIMEOUT).await.unwrap()
}

async fn send(client: &Client, code: RequestCode, fields: &[(&str, &str)]) -> Response {
    call(client, code, &Fields(fields), b"").await
}

fn code_and_remark(response: &Response) -> (i32, &str) {
    (response.code.0, response.remark.as_deref().unwrap_or_default())
}

async fn until(condition: impl AsyncFnMut() -> bool) {
    until_within("the condition holds", CALL_TIMEOUT, condition).await;
}

fn broker(name: &'static str, id: i64, addr: &'static str) -> RegisterBroker<'static> {
    RegisterBroker {
        broker_name: name.into(),
        broker_addr: addr.into(),
        cluster_name: "C".into(),
        ha_server_addr: "ha:1".into(),
        broker_id: id,
        heartbeat_timeout_millis: None,
        enable_acting_master: Some(false),
        compressed: false,
        body_crc32: 0,
        zone_name: None,
        listeners: None,
        administrators: None,
        forwards: None,
    }
}

fn topics(names: &[&str]) -> RegisterBrokerBody {
    let topic = |name: &&str| TopicConfig { topic_name: (*name).to_owned(), ..TopicConfig::default() };
    let mut body = RegisterBrokerBody::default();
    body.topic_config_serialize_wrapper.data_version = version(1);
    body.topic_config_serialize_wrapper.topic_config_table =
        names.iter().map(|name| ((*name).to_owned(), topic(name))).collect();
    body
}

fn version(counter: i64) -> DataVersion {
    DataVersion { counter, state_version: 0, timestamp: 5 }
}

/// Registers `name` with topics T1 and T2 on `client`'s connection.
async fn register(client: &Client, name: &'static str, id: i64, addr: &'static str) {
    let body = topics(&["T1", "T2"]).encode();
    let response = call(client, RequestCode::REGISTER_BROKER, &broker(name, id, addr), &body).await;
    assert_eq!(response.code, ResponseCode::SUCCESS, "{response:?}");
}

async fn route(client: &Client, topic: &str) -> Option<TopicRouteData> {
    let response = send(client, RequestCode::GET_ROUTEINFO_BY_TOPIC, &[("topic", topic)]).await;
    (response.code == ResponseCode::SUCCESS).then(|| TopicRouteData::decode(&response.body).unwrap())
}

/// Sends one frame with the given header and returns the response's code and body.
async fn exchange(
    stream: &mut TcpStream,
    head: &CommandHead<'_>,
    ext: &impl EncodeExt,
    body: &[u8],
) -> (i32, Vec<u8>) {
    let mut bytes = Vec::new();
    frame::encode(&mut bytes, head, ext, body);
    stream.write_all(&bytes).await.unwrap();
    let mut response = Vec::new();
    loop {
        assert!(stream.read_buf(&mut response).await.unwrap() > 0, "closed without a response");
        if let Decoded::Frame(frame, _) = frame::decode(&response) {
            assert_eq!((frame.header.opaque, frame.header.is_response()), (head.opaque, true));
            assert_eq!(frame.header.serialization, head.serialization);
            return (frame.header.code, frame.body.to_vec());
        }
    }
}

#[tokio::test]
async fn a_registered_broker_is_found_by_clients_of_every_version() {
    let server = Server::start("").await;
    let broker = server.client().await;
    register(&broker, "a", 0, "a0:1").await;

    let mut stream = TcpStream::connect(server.addr).await.unwrap();
    let queues = r#""filterServerTable":{},"queueDatas":[{"brokerName":"a","perm":6,"readQueueNums":16,"topicSysFlag":0,"writeQueueNums":16}]}"#;
    let legacy = format!(
        r#"{{"brokerDatas":[{{"brokerAddrs":{{0:"a0:1"}},"brokerName":"a","cluster":"C","enableActingMaster":false}}],{queues}"#
    );
    let standard = legacy.replace("{0:", "{\"0\":");
    for (serialization, version, standard_only, wanted) in [
        (Serialization::Json, 393, false, &legacy),
        (Serialization::Binary, 400, false, &legacy),
        (Serialization::Json, 393, true, &standard),
        (Serialization::Json, 401, false, &standard),
        (Serialization::Binary, 479, false, &standard),
    ] {
        let code = RequestCode::GET_ROUTEINFO_BY_TOPIC.0;
        let head = CommandHead { version, ..CommandHead::request(serialization, code, version) };
        let fields =
            [("topic", "T1"), ("acceptStandardJsonOnly", if standard_only { "true" } else { "false" })];
        let (code, body) = exchange(&mut stream, &head, &Fields(&fields), b"").await;
        assert_eq!((code, String::from_utf8(body).unwrap()), (0, wanted.clone()), "version {version}");
    }
    server.stop().await;
}

#[tokio::test]
async fn standby_rejects_route_queries_and_closes_their_connections_until_a_broker_registers() {
    let server = Server::start("requireBrokers=true").await;
    let (client, broker) = (server.client().await, server.client().await);
    let response = send(&client, RequestCode::GET_ROUTEINFO_BY_TOPIC, &[("topic", "T1")]).await;
    let remark =
        "no broker is registered at this name server: its site is a standby, or its brokers are down";
    assert_eq!(code_and_remark(&response), (1, remark));
    until(async || client.is_lost()).await;

    until(async || server.get("/readyz").await.starts_with("HTTP/1.1 200")).await;
    assert_eq!(send(&broker, RequestCode::GET_BROKER_CLUSTER_INFO, &[]).await.code, ResponseCode::SUCCESS);
    register(&broker, "a", 0, "a0:1").await;
    assert!(route(&server.client().await, "T1").await.is_some());
    server.stop().await;
}

#[tokio::test]
async fn idle_clients_are_disconnected_once_the_last_broker_has_been_away_for_the_grace_period() {
    let server = Server::start("requireBrokers=true").await;
    let (client, broker, probe) = (server.client().await, server.client().await, server.client().await);
    register(&broker, "a", 0, "a0:1").await;
    assert!(route(&client, "T1").await.is_some());
    drop(broker);
    // The connection stays open meanwhile, or one of these queries would fail.
    until(async || route(&client, "T1").await.is_none()).await;
    assert!(route(&client, "T1").await.is_none());

    tokio::time::pause();
    tokio::time::advance(namesrv::standby::GRACE).await;
    tokio::time::resume();
    until(async || client.is_lost()).await;
    assert_eq!(send(&probe, RequestCode::GET_BROKER_CLUSTER_INFO, &[]).await.code, ResponseCode::SUCCESS);
    server.stop().await;
}

#[tokio::test]
async fn standby_does_not_respond_to_the_go_client_so_that_it_tries_the_next_address() {
    let server = Server::start("requireBrokers=true").await;
    let head = CommandHead::request(Serialization::Json, RequestCode::GET_ROUTEINFO_BY_TOPIC.0, 1);
    let head = CommandHead { language: protocol::header::language_byte("GO"), ..head };
    let (fields, mut request) = (Fields(&[("topic", "T1")]), Vec::new());
    frame::encode(&mut request, &head, &fields, b"");
    let mut stream = TcpStream::connect(server.addr).await.unwrap();
    stream.write_all(&request).await.unwrap();
    assert_eq!(stream.read_to_end(&mut Vec::new()).await.unwrap(), 0);

    let broker = server.client().await;
    register(&broker, "a", 0, "a0:1").await;
    let mut stream = TcpStream::connect(server.addr).await.unwrap();
    assert_eq!(exchange(&mut stream, &head, &fields, b"").await.0, 0);
    server.stop().await;
}

#[tokio::test]
async fn unknown_topic_and_unknown_code_are_rejected_with_java_remarks() {
    let server = Server::start("").await;
    let client = server.client().await;
    let response = send(&client, RequestCode::GET_ROUTEINFO_BY_TOPIC, &[("topic", "T9")]).await;
    let (code, remark) = code_and_remark(&response);
    assert_eq!(code, 17);
    assert!(remark.starts_with("No topic route info in name server for the topic: T9\n"), "{remark}");
    assert!(
        remark.contains("brokers register still"),
        "brokers may not have had the time to register: {remark}"
    );
    assert_eq!(response.field("gantryReason").as_deref(), Some("RegistrationPending"));

    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(3)).await;
    tokio::time::resume();
    let response = send(&client, RequestCode::GET_ROUTEINFO_BY_TOPIC, &[("topic", "T9")]).await;
    let wanted = "No topic route info in name server for the topic: T9\nSee \
                  https://rocketmq.apache.org/docs/bestPractice/06FAQ for further details.";
    assert_eq!(code_and_remark(&response), (17, wanted));
    let response = send(&client, RequestCode::SEND_MESSAGE, &[]).await;
    assert_eq!(code_and_remark(&response), (3, " request type 10 not supported"));
    let response = send(&client, RequestCode::GET_ROUTEINFO_BY_TOPIC, &[]).await;
    assert_eq!(code_and_remark(&response), (1, "the custom field <topic> is null"));
    server.stop().await;
}

#[tokio::test]
async fn a_closed_connection_unregisters_its_brokers_at_once() {
    let server = Server::start("").await;
    let (client, broker) = (server.client().await, server.client().await);
    register(&broker, "a", 0, "a0:1").await;
    register(&client, "b", 0, "b0:1").await;
    drop(broker);
    let only_b = async || {
        let names =
            route(&client, "T1").await.unwrap().broker_datas.into_iter().map(|group| group.broker_name);
        names.collect::<Vec<_>>() == ["b"]
    };
    until(only_b).await;
    server.stop().await;
}

#[tokio::test]
async fn a_reconnected_broker_survives_the_end_of_its_old_connection() {
    let server = Server::start("").await;
    let (client, old, new) = (server.client().await, server.client().await, server.client().await);
    register(&old, "a", 0, "a0:1").await;
    register(&old, "b", 0, "b0:1").await;
    register(&new, "a", 0, "a0:1").await;
    drop(old);
    // Once b is removed, the close of the old connection has been handled.
    until(async || route(&client, "T1").await.unwrap().queue_datas.len() == 1).await;
    assert_eq!(route(&client, "T1").await.unwrap().queue_datas[0].broker_name, "a");
    server.stop().await;
}

async fn unregister(client: &Client, name: &'static str, addr: &'static str) {
    let identity = BrokerIdentity {
        broker_name: name.into(),
        broker_addr: addr.into(),
        cluster_name: "C".into(),
        broker_id: 0,
    };
    let response = call(client, RequestCode::UNREGISTER_BROKER, &identity, &[]).await;
    assert_eq!(response.code, ResponseCode::SUCCESS);
}

#[tokio::test]
async fn replaced_broker_does_not_unregister_its_successor() {
    let server = Server::start("").await;
    let (client, old, new) = (server.client().await, server.client().await, server.client().await);
    register(&old, "a", 0, "a0:1").await;
    register(&new, "a", 0, "a0:1").await;
    register(&new, "a", 0, "a0:1").await;
    unregister(&old, "a", "a0:1").await;
    assert!(route(&client, "T1").await.is_some(), "the new one is there");
    unregister(&new, "a", "a0:1").await;
    assert!(route(&client, "T1").await.is_none());
    server.stop().await;
}

#[tokio::test]
async fn broker_is_disconnected_when_its_predecessor_registers_last_and_unregisters() {
    let server = Server::start("").await;
    let (client, old, new) = (server.client().await, server.client().await, server.client().await);
    register(&new, "a", 0, "a0:1").await;
    register(&old, "a", 0, "a0:1").await;
    unregister(&old, "a", "a0:1").await;
    until(async || new.is_lost()).await;
    assert!(!old.is_lost() && route(&client, "T1").await.is_none());
    server.stop().await;
}

#[tokio::test]
async fn a_silent_broker_expires_and_its_connection_is_closed() {
    let server = Server::start("scanNotActiveBrokerInterval=10\n").await;
    let (client, silent) = (server.client().await, server.client().await);
    register(&client, "b", 0, "b0:1").await;
    let registration = RegisterBroker { heartbeat_timeout_millis: Some(1), ..broker("a", 0, "a0:1") };
    let body = topics(&["T1", "T3"]).encode();
    assert_eq!(
        call(&silent, RequestCode::REGISTER_BROKER, &registration, &body).await.code,
        ResponseCode::SUCCESS
    );
    until(async || route(&client, "T3").await.is_none()).await;
    until(async || silent.is_lost()).await;
    assert_eq!(route(&client, "T1").await.unwrap().queue_datas.len(), 1);
    server.stop().await;
}

#[tokio::test]
async fn all_register_body_formats_are_accepted_and_a_wrong_checksum_is_rejected() {
    let server = Server::start("").await;
    let client = server.client().await;
    let body = topics(&["T1", "T2"]);
    let (plain, deflated) = (body.encode(), body.deflate());
    let compressed =
        RegisterBroker { compressed: true, body_crc32: body_crc32(&deflated), ..broker("a", 0, "a0:1") };
    assert_eq!(
        call(&client, RequestCode::REGISTER_BROKER, &compressed, &deflated).await.code,
        ResponseCode::SUCCESS
    );
    assert!(route(&client, "T2").await.is_some());

    let wrong = RegisterBroker { body_crc32: 77, ..broker("b", 0, "b0:1") };
    let response = call(&client, RequestCode::REGISTER_BROKER, &wrong, &plain).await;
    assert_eq!(code_and_remark(&response), (1, "crc32 not match"));
    let garbage = call(&client, RequestCode::REGISTER_BROKER, &broker("b", 0, "b0:1"), b"{oops").await;
    assert_eq!(garbage.code, ResponseCode::SYSTEM_ERROR);
    assert!(garbage.remark.unwrap().starts_with("Failed to decode RegisterBrokerBody: "));
    let single =
        call(&client, RequestCode::REGISTER_BROKER, &broker("b", 0, "b0:1"), &topics(&["T1"]).encode()).await;
    assert_eq!(code_and_remark(&single), (1, "register broker failed"));
    assert_eq!(route(&client, "T1").await.unwrap().queue_datas.len(), 1);

    // Very old brokers send only their topics.
    let wrapper = TopicConfigSerializeWrapper {
        data_version: version(1),
        topic_config_table: topics(&["T7", "T8"]).topic_config_serialize_wrapper.topic_config_table,
    };
    let mut stream = TcpStream::connect(server.addr).await.unwrap();
    let request = CommandHead::request(Serialization::Json, RequestCode::REGISTER_BROKER.0, 1);
    let head = CommandHead { version: 36, ..request };
    assert_eq!(exchange(&mut stream, &head, &broker("o", 0, "o0:1"), &wrapper.encode()).await.0, 0);
    assert!(route(&client, "T7").await.is_some());
    server.stop().await;
}

#[tokio::test]
async fn registration_returns_the_master_addresses_and_the_order_configuration() {
    let server = Server::start("orderMessageEnable=true\n").await;
    let client = server.client().await;
    let put = [("namespace", "ORDER_TOPIC_CONFIG"), ("key", "T1"), ("value", "a:4")];
    assert_eq!(send(&client, RequestCode::PUT_KV_CONFIG, &put).await.code, ResponseCode::SUCCESS);
    let body = topics(&["T1", "T2"]).encode();
    let master = call(&client, RequestCode::REGISTER_BROKER, &broker("a", 0, "a0:1"), &body).await;
    assert_eq!((master.field("masterAddr"), master.field("haServerAddr")), (None, None));
    let slave = call(&client, RequestCode::REGISTER_BROKER, &broker("a", 1, "a1:1"), &body).await;
    assert_eq!(
        (slave.field("masterAddr").as_deref(), slave.field("haServerAddr").as_deref()),
        (Some("a0:1"), Some("ha:1"))
    );
    let order = BTreeMap::from([("T1".to_owned(), "a:4".to_owned())]);
    assert_eq!(KvTable::decode(&slave.body), Ok(KvTable { table: order }));
    assert_eq!(route(&client, "T1").await.unwrap().order_topic_conf.as_deref(), Some("a:4"));
    assert_eq!(route(&client, "T2").await.unwrap().order_topic_conf, None);
    server.stop().await;
}

#[tokio::test]
async fn data_version_query_heartbeat_and_unregister_are_served() {
    let server = Server::start("").await;
    let client = server.client().await;
    register(&client, "a", 0, "a0:1").await;
    let identity = [("brokerName", "a"), ("brokerAddr", "a0:1"), ("clusterName", "C"), ("brokerId", "0")];
    let query = async |version: DataVersion| {
        let response =
            call(&client, RequestCode::QUERY_DATA_VERSION, &Fields(&identity), &version.encode()).await;
        (response.field("changed").map(Cow::into_owned), DataVersion::decode(&response.body).ok())
    };
    assert_eq!(query(version(1)).await, (Some("false".to_owned()), Some(version(1))));
    assert_eq!(query(version(2)).await, (Some("true".to_owned()), Some(version(1))));
    assert_eq!(send(&client, RequestCode::BROKER_HEARTBEAT, &identity).await.code, ResponseCode::SUCCESS);
    assert_eq!(send(&client, RequestCode::UNREGISTER_BROKER, &identity).await.code, ResponseCode::SUCCESS);
    assert_eq!(query(version(1)).await, (Some("true".to_owned()), None));
    assert_eq!(route(&client, "T1").await, None);
    server.stop().await;
}

#[tokio::test]
async fn tools_list_and_change_brokers_and_topics() {
    let server = Server::start("").await;
    let client = server.client().await;
    register(&client, "a", 0, "a0:1").await;
    let clusters = send(&client, RequestCode::GET_BROKER_CLUSTER_INFO, &[]).await;
    assert_eq!(
        String::from_utf8(clusters.body.to_vec()).unwrap(),
        r#"{"brokerAddrTable":{"a":{"brokerAddrs":{0:"a0:1"},"brokerName":"a","cluster":"C","enableActingMaster":false}},"clusterAddrTable":{"C":["a"]}}"#
    );
    assert!(ClusterInfo::decode(&clusters.body).is_ok());
    let group =
        send(&client, RequestCode::GET_BROKER_MEMBER_GROUP, &[("clusterName", "C"), ("brokerName", "a")])
            .await;
    let group = BrokerMemberGroupResponse::decode(&group.body).unwrap().broker_member_group;
    assert_eq!(group.broker_addrs, BTreeMap::from([(0, "a0:1".to_owned())]));

    let list = async |code, fields: &[(&str, &str)]| {
        let response = send(&client, code, fields).await;
        String::from_utf8(response.body.to_vec()).unwrap()
    };
    assert_eq!(
        list(RequestCode::GET_ALL_TOPIC_LIST_FROM_NAMESERVER, &[]).await,
        r#"{"topicList":["T1","T2"]}"#
    );
    assert_eq!(
        list(RequestCode::GET_TOPICS_BY_CLUSTER, &[("cluster", "C")]).await,
        r#"{"topicList":["T1","T2"]}"#
    );
    assert_eq!(list(RequestCode::GET_TOPICS_BY_CLUSTER, &[("cluster", "D")]).await, r#"{"topicList":[]}"#);
    let system = list(RequestCode::GET_SYSTEM_TOPIC_LIST_FROM_NS, &[]).await;
    assert_eq!(system, r#"{"brokerAddr":"a0:1","topicList":["C","a"]}"#);
    for code in [
        RequestCode::GET_UNIT_TOPIC_LIST,
        RequestCode::GET_HAS_UNIT_SUB_TOPIC_LIST,
        RequestCode::GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST,
    ] {
        assert_eq!(list(code, &[]).await, r#"{"topicList":[]}"#);
    }

    let perm = async || route(&client, "T1").await.unwrap().queue_datas[0].perm;
    let wiped = send(&client, RequestCode::WIPE_WRITE_PERM_OF_BROKER, &[("brokerName", "a")]).await;
    assert_eq!((wiped.field("wipeTopicCount").as_deref(), perm().await), (Some("2"), 4));
    let added = send(&client, RequestCode::ADD_WRITE_PERM_OF_BROKER, &[("brokerName", "a")]).await;
    assert_eq!((added.field("addTopicCount").as_deref(), perm().await), (Some("2"), 6));

    let queue = QueueData { broker_name: "a".to_owned(), perm: 6, ..QueueData::default() };
    let by_hand = TopicRouteData { queue_datas: vec![queue], ..TopicRouteData::default() };
    let fields = [("topic", "T7")];
    call(&client, RequestCode::REGISTER_TOPIC_IN_NAMESRV, &Fields(&fields), &by_hand.encode()).await;
    assert!(route(&client, "T7").await.is_some());
    send(&client, RequestCode::DELETE_TOPIC_IN_NAMESRV, &[("topic", "T7"), ("clusterName", "D")]).await;
    assert!(route(&client, "T7").await.is_some());
    send(&client, RequestCode::DELETE_TOPIC_IN_NAMESRV, &fields).await;
    assert!(route(&client, "T7").await.is_none());
    server.stop().await;
}

#[tokio::test]
async fn the_kv_configuration_survives_a_restart() {
    let server = Server::start("").await;
    let client = server.client().await;
    let item = [("namespace", "n"), ("key", "k"), ("value", "v")];
    assert_eq!(send(&client, RequestCode::PUT_KV_CONFIG, &item).await.code, ResponseCode::SUCCESS);
    let nowhere = send(&client, RequestCode::PUT_KV_CONFIG, &item[1..]).await;
    assert_eq!(code_and_remark(&nowhere), (1, "namespace or key is null"));
    let nothing = send(&client, RequestCode::PUT_KV_CONFIG, &item[..2]).await;
    assert_eq!(code_and_remark(&nothing), (1, "the custom field <value> is null"));

    let server = Server::start_in(server.stop().await, "").await;
    let client = server.client().await;
    assert_eq!(
        send(&client, RequestCode::GET_KV_CONFIG, &item[..2]).await.field("value").as_deref(),
        Some("v")
    );
    let list = send(&client, RequestCode::GET_KVLIST_BY_NAMESPACE, &item[..1]).await;
    assert_eq!(list.body, r#"{"table":{"k":"v"}}"#);
    assert_eq!(send(&client, RequestCode::DELETE_KV_CONFIG, &item[..2]).await.code, ResponseCode::SUCCESS);
    let gone = send(&client, RequestCode::GET_KV_CONFIG, &item[..2]).await;
    assert_eq!(code_and_remark(&gone), (22, "No config item, Namespace: n Key: k"));
    let gone = send(&client, RequestCode::GET_KVLIST_BY_NAMESPACE, &[("namespace", "m")]).await;
    assert_eq!(code_and_remark(&gone), (22, "No config item, Namespace: m"));
    server.stop().await;
}

#[tokio::test]
async fn a_name_server_that_lost_its_file_gets_the_kv_configuration_from_the_others() {
    let (first, second) = (Server::start("").await, Server::start("").await);
    let (to_first, to_second) = (first.client().await, second.client().await);
    let item = |key| [("namespace", "ORDER_TOPIC_CONFIG"), ("key", key), ("value", "a:4")];
    for client in [&to_first, &to_second] {
        for key in ["kept", "deleted"] {
            assert_eq!(
                send(client, RequestCode::PUT_KV_CONFIG, &item(key)).await.code,
                ResponseCode::SUCCESS
            );
        }
    }

    // Within one millisecond, a value wins against a deletion.
    let written_ms = remoting::now_ms();
    until(async || remoting::now_ms() > written_ms).await;

    // Each of these changes reaches only one of the servers.
    send(&to_first, RequestCode::DELETE_KV_CONFIG, &item("deleted")[..2]).await;
    send(&to_second, RequestCode::PUT_KV_CONFIG, &[("namespace", "other"), ("key", "k"), ("value", "v")])
        .await;

    let new = Server::start(&format!("namesrvAddr={};{}\n", first.addr, second.addr)).await;
    until(async || new.get("/readyz").await.starts_with("HTTP/1.1 200")).await;
    let client = new.client().await;
    let list = async |namespace| {
        send(&client, RequestCode::GET_KVLIST_BY_NAMESPACE, &[("namespace", namespace)]).await.body
    };
    assert_eq!(list("ORDER_TOPIC_CONFIG").await, r#"{"table":{"kept":"a:4"}}"#);
    assert_eq!(list("other").await, r#"{"table":{"k":"v"}}"#);
    for server in [first, second, new] {
        server.stop().await;
    }
}

/// No broker may have a copy yet.
#[tokio::test]
async fn no_route_is_served_before_the_order_configuration_arrives_from_a_warm_up_peer() {
    let old = Server::start("").await;
    let item = [("namespace", "ORDER_TOPIC_CONFIG"), ("key", "T1"), ("value", "a:4")];
    send(&old.client().await, RequestCode::PUT_KV_CONFIG, &item).await;
    let service = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let peers = service.local_addr().unwrap();
    let new =
        Server::start(&format!("orderMessageEnable=true\nkvConfigWaitMillis=60000\nwarmUpPeers={peers}\n"))
            .await;

    let client = new.client().await;
    register(&client, "a", 0, "a0:1").await;
    let early = send(&client, RequestCode::GET_ROUTEINFO_BY_TOPIC, &[("topic", "T1")]).await;
    assert_eq!(code_and_remark(&early), (1, "name server not ready"));

    let relay = async {
        while let Ok((mut from, _)) = service.accept().await {
            let mut to = TcpStream::connect(old.addr).await.unwrap();
            let _ = tokio::io::copy_bidirectional(&mut from, &mut to).await;
        }
    };
    tokio::select! {
        () = relay => {}
        () = until(async || route(&client, "T1").await.is_some()) => {}
    }
    assert_eq!(route(&client, "T1").await.unwrap().order_topic_conf.as_deref(), Some("a:4"));
    for server in [old, new] {
        server.stop().await;
    }
}

#[tokio::test]
async fn a_broker_that_has_synced_is_notified_of_a_kv_change() {
    let server = Server::start("").await;
    let (sender, mut received) = tokio::sync::mpsc::unbounded_channel();
    let on_request = Some(remoting::OnRequest::new(move |request| _ = sender.send(request.code())));
    let options = ClientOptions { on_request, ..ClientOptions::default() };
    let broker = Client::connect(&server.addr.to_string(), options).await.unwrap();
    let sync =
        async |digest: &str| send(&broker, RequestCode::SYNC_KV_CONFIG, &[("digest", digest)]).await.body;
    let digest = protocol::bodies::kv_history::digest(&sync("unknown").await);
    assert_eq!(sync(&digest).await, "");

    let item = [("namespace", "n"), ("key", "k"), ("value", "v")];
    send(&server.client().await, RequestCode::PUT_KV_CONFIG, &item).await;
    until(async || received.try_recv() == Ok(RequestCode::NOTIFY_KV_CONFIG_CHANGED)).await;
    assert!(sync(&digest).await.ends_with(br#""configTable":{"n":{"k":"v"}}}"#));
    server.stop().await;
}

#[tokio::test]
async fn name_server_becomes_ready_when_its_peers_do_not_respond() {
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let others = format!("namesrvAddr={}\nkvConfigWaitMillis=50\n", silent.local_addr().unwrap());
    let server = Server::start(&others).await;
    until(async || server.get("/readyz").await.starts_with("HTTP/1.1 200")).await;
    server.stop().await;
}

#[tokio::test]
async fn live_settings_apply_immediately_and_persist_and_others_are_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let store = dir.path().join("namesrv.properties");
    let server = Server::start_in(dir, &format!("configStorePath={}\n", store.display())).await;
    let client = server.client().await;
    let update = async |text: &str| {
        call(&client, RequestCode::UPDATE_NAMESRV_CONFIG, &NoFields, text.as_bytes()).await
    };
    assert_eq!(update("enableAllTopicList=false\nenableTopicList=false\n").await.code, ResponseCode::SUCCESS);
    for (code, fields) in [
        (RequestCode::GET_ALL_TOPIC_LIST_FROM_NAMESERVER, vec![]),
        (RequestCode::GET_TOPICS_BY_CLUSTER, vec![("cluster", "C")]),
        (RequestCode::GET_UNIT_TOPIC_LIST, vec![]),
    ] {
        assert_eq!(code_and_remark(&send(&client, code, &fields).await), (1, "disable"));
    }
    assert!(std::fs::read_to_string(&store).unwrap().contains("enableTopicList=false\n"));

    assert_eq!(
        code_and_remark(&update("kvConfigPath=/tmp/x\n").await),
        (16, "Can not update config in black list.")
    );
    let restart = update("enableTopicList=true\nlistenPort=1\n").await;
    assert_eq!(restart.code, ResponseCode::SYSTEM_ERROR);
    assert!(
        restart.remark.unwrap().starts_with("listenPort=1: cannot be changed while the name server runs")
    );
    assert!(
        update("enableTopicList=maybe\n")
            .await
            .remark
            .unwrap()
            .starts_with("enableTopicList=maybe: allowed is")
    );
    let shown = send(&client, RequestCode::GET_NAMESRV_CONFIG, &[]).await;
    let shown = String::from_utf8(shown.body.to_vec()).unwrap();
    assert!(shown.contains("listenPort=9876\n") && shown.contains("enableTopicList=false\n"), "{shown}");
    server.stop().await;
}

#[tokio::test]
async fn routes_wait_for_brokers_when_configured() {
    let server = Server::start("needWaitForService=true\n").await;
    let client = server.client().await;
    register(&client, "a", 0, "a0:1").await;
    let early = send(&client, RequestCode::GET_ROUTEINFO_BY_TOPIC, &[("topic", "T1")]).await;
    assert_eq!(code_and_remark(&early), (1, "name server not ready"));
    call(&client, RequestCode::UPDATE_NAMESRV_CONFIG, &NoFields, b"waitSecondsForService=0").await;
    assert!(route(&client, "T1").await.is_some());
    server.stop().await;
}

#[tokio::test]
async fn a_client_of_one_zone_sees_that_zone() {
    let server = Server::start("").await;
    let client = server.client().await;
    let body = topics(&["T1", "T2"]).encode();
    for (name, addr, zone) in [("a", "a0:1", "east"), ("b", "b0:1", "west")] {
        let registration = RegisterBroker { zone_name: Some(zone.into()), ..broker(name, 0, addr) };
        call(&client, RequestCode::REGISTER_BROKER, &registration, &body).await;
    }
    for (mode, zone, groups) in
        [("true", "WEST", 1), ("false", "west", 2), ("true", " ", 2), ("true", "north", 0)]
    {
        let fields = [("topic", "T1"), ("__ZONE_MODE", mode), ("__ZONE_NAME", zone)];
        let response = send(&client, RequestCode::GET_ROUTEINFO_BY_TOPIC, &fields).await;
        let route = TopicRouteData::decode(&response.body).unwrap();
        assert_eq!((route.broker_datas.len(), route.queue_datas.len()), (groups, groups), "{mode} {zone}");
    }
    server.stop().await;
}

#[tokio::test]
async fn members_are_notified_of_a_new_lowest_id() {
    let server = Server::start("notifyMinBrokerIdChanged=true\n").await;
    let client = server.client().await;
    let member = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr: &'static str = member.local_addr().unwrap().to_string().leak();
    register(&client, "a", 1, addr).await;
    register(&client, "a", 0, "127.0.0.1:1").await;
    let mut bytes = Vec::new();
    let (mut stream, _) = tokio::time::timeout(CALL_TIMEOUT, member.accept()).await.unwrap().unwrap();
    stream.read_to_end(&mut bytes).await.unwrap();
    let Decoded::Frame(frame, _) = frame::decode(&bytes) else { panic!("a whole frame") };
    assert_eq!((frame.header.code, frame.header.is_oneway()), (905, true));
    assert_eq!(frame.header.ext.get("minBrokerAddr").as_deref(), Some("127.0.0.1:1"));
    server.stop().await;
}

#[tokio::test]
async fn malformed_input_closes_that_connection_only() {
    let server = Server::start("").await;
    let client = server.client().await;
    register(&client, "a", 0, "a0:1").await;
    for bytes in [
        b"GET / HTTP/1.1\r\n\r\n".as_slice(),
        &[0xff; 64],
        &[0, 0, 0, 0, 0, 0, 0, 0],
        &[0, 0, 0, 8, 9, 0, 0, 0, 1, 1, 1, 1],
        &[0, 0, 0, 12, 0, 0, 0, 8, b'{', b'o', b'o', b'p', b's', b'}', b'}', b'}'],
    ] {
        let mut stream = TcpStream::connect(server.addr).await.unwrap();
        stream.write_all(bytes).await.unwrap();
        let closed =
            tokio::time::timeout(CALL_TIMEOUT, stream.read(&mut [0; 64])).await.expect("closed in time");
        assert_eq!(closed.unwrap_or(0), 0, "{bytes:?}");
    }
    assert!(route(&client, "T1").await.is_some());
    let text = server.get("/metrics").await;
    assert!(text.contains("gantry_namesrv_connections_malformed_total 5"), "{text}");
    server.stop().await;
}

#[tokio::test]
async fn oneway_requests_are_executed_without_a_response() {
    let server = Server::start("").await;
    let mut stream = TcpStream::connect(server.addr).await.unwrap();
    let mut bytes = Vec::new();
    let head = CommandHead::request(Serialization::Json, RequestCode::REGISTER_BROKER.0, 1).oneway();
    frame::encode(&mut bytes, &head, &broker("a", 0, "a0:1"), &topics(&["T1", "T2"]).encode());
    let unknown = CommandHead::request(Serialization::Json, 9999, 2).oneway();
    frame::encode(&mut bytes, &unknown, &NoFields, b"");
    stream.write_all(&bytes).await.unwrap();
    // `exchange` asserts that the first response belongs to its own request.
    let head = CommandHead::request(Serialization::Json, RequestCode::GET_ROUTEINFO_BY_TOPIC.0, 3);
    assert_eq!(exchange(&mut stream, &head, &Fields(&[("topic", "T1")]), b"").await.0, 0);
    server.stop().await;
}

#[tokio::test]
async fn health_and_metrics_reflect_the_server_state() {
    let server = Server::start("").await;
    let client = server.client().await;
    register(&client, "a", 0, "a0:1").await;
    assert!(route(&client, "T9").await.is_none());
    for path in ["/livez", "/readyz", "/startupz"] {
        assert!(server.get(path).await.starts_with("HTTP/1.1 200 "), "{path}");
    }
    let text = server.get("/metrics").await;
    for line in [
        r#"gantry_namesrv_requests_total{request="REGISTER_BROKER",result="SUCCESS"} 1"#,
        r#"gantry_namesrv_requests_total{request="GET_ROUTEINFO_BY_TOPIC",result="TOPIC_NOT_EXIST"} 1"#,
        "gantry_namesrv_brokers 1.0",
        "gantry_namesrv_topics 2.0",
        "gantry_namesrv_connections 1.0",
    ] {
        assert!(text.contains(line), "no {line} in\n{text}");
    }
    server.stop().await;
}

#[tokio::test]
async fn name_servers_do_not_share_routes() {
    let (one, two) = (Server::start("").await, Server::start("").await);
    let (of_one, of_two) = (one.client().await, two.client().await);
    register(&of_one, "a", 0, "a0:1").await;
    assert!(route(&of_one, "T1").await.is_some());
    assert!(route(&of_two, "T1").await.is_none());
    register(&of_two, "a", 0, "a0:1").await;
    one.stop().await;
    assert!(route(&of_two, "T1").await.is_some());
    two.stop().await;
}

/// Only the listener names matter: the test binds its own ports.
const LISTENERS: &str = "listenerPorts=external=9877,other=9878\n";

/// Registers `a` like a Gantry broker that has addresses for additional listeners.
async fn register_at(client: &Client, listeners: &'static str) -> Response {
    let registration =
        RegisterBroker { listeners: Some(listeners.into()), ..broker("a", 0, "10.0.0.1:10911") };
    call(client, RequestCode::REGISTER_BROKER, &registration, &topics(&["T1", "T2"]).encode()).await
}

#[tokio::test]
async fn clients_of_every_version_get_the_addresses_of_their_listener() {
    let server = Server::start(LISTENERS).await;
    let broker = server.client().await;
    let listeners = "internal=10.0.0.1:10911,external=mq.example.com:20911,other=192.0.2.7:30911";
    assert_eq!(register_at(&broker, listeners).await.code, ResponseCode::SUCCESS);

    for (port, addr) in [
        (server.addr, "10.0.0.1:10911"),
        (server.additional["external"], "mq.example.com:20911"),
        (server.additional["other"], "192.0.2.7:30911"),
    ] {
        let mut stream = TcpStream::connect(port).await.unwrap();
        let queues = r#""filterServerTable":{},"queueDatas":[{"brokerName":"a","perm":6,"readQueueNums":16,"topicSysFlag":0,"writeQueueNums":16}]}"#;
        let group = format!(
            r#"{{"brokerAddrs":{{0:"{addr}"}},"brokerName":"a","cluster":"C","enableActingMaster":false}}"#
        );
        let legacy = format!(r#"{{"brokerDatas":[{group}],{queues}"#);
        let standard = legacy.replace("{0:", "{\"0\":");
        let code = RequestCode::GET_ROUTEINFO_BY_TOPIC.0;
        for (serialization, version, standard_only, wanted) in [
            (Serialization::Json, 393, false, &legacy),
            (Serialization::Binary, 400, false, &legacy),
            (Serialization::Json, 393, true, &standard),
            (Serialization::Binary, 479, false, &standard),
        ] {
            let head = CommandHead { version, ..CommandHead::request(serialization, code, version) };
            let fields =
                [("topic", "T1"), ("acceptStandardJsonOnly", if standard_only { "true" } else { "false" })];
            let (code, body) = exchange(&mut stream, &head, &Fields(&fields), b"").await;
            assert_eq!((code, String::from_utf8(body).unwrap()), (0, wanted.clone()), "version {version}");
        }
        let send = async |stream: &mut TcpStream, code: RequestCode, fields: &[(&str, &str)]| {
            let head = CommandHead::request(Serialization::Json, code.0, 9);
            String::from_utf8(exchange(stream, &head, &Fields(fields), b"").await.1).unwrap()
        };
        assert_eq!(
            send(&mut stream, RequestCode::GET_BROKER_CLUSTER_INFO, &[]).await,
            format!(r#"{{"brokerAddrTable":{{"a":{group}}},"clusterAddrTable":{{"C":["a"]}}}}"#)
        );
        let of_a = [("clusterName", "C"), ("brokerName", "a")];
        let members = send(&mut stream, RequestCode::GET_BROKER_MEMBER_GROUP, &of_a).await;
        assert!(members.contains(&format!(r#""brokerAddrs":{{0:"{addr}"}}"#)), "{members}");
        let system = send(&mut stream, RequestCode::GET_SYSTEM_TOPIC_LIST_FROM_NS, &[]).await;
        assert_eq!(system, format!(r#"{{"brokerAddr":"{addr}","topicList":["C","a"]}}"#));
    }
    assert!(
        server.get("/metrics").await.contains(r#"gantry_namesrv_listener_brokers{listener="other"} 1.0"#)
    );
    server.stop().await;
}

#[tokio::test]
async fn address_changes_apply_immediately_and_brokers_without_one_are_internal_only() {
    let server = Server::start(LISTENERS).await;
    let (inside, outside) = (server.client().await, server.client_at("external").await);
    // Registers without listener addresses, like a Java broker or a cluster with one listener.
    register(&inside, "b", 0, "b0:1").await;
    assert_eq!(route(&inside, "T1").await.unwrap().queue_datas.len(), 1);
    let nowhere = send(&outside, RequestCode::GET_ROUTEINFO_BY_TOPIC, &[("topic", "T1")]).await;
    assert_eq!(nowhere.code, ResponseCode::TOPIC_NOT_EXIST);

    for addr in ["external=mq:1", "external=mq:2"] {
        assert_eq!(register_at(&inside, addr).await.code, ResponseCode::SUCCESS);
        let seen = route(&outside, "T1").await.unwrap();
        let wanted = addr.strip_prefix("external=").unwrap().to_owned();
        assert_eq!(seen.broker_datas[0].broker_addrs, BTreeMap::from([(0, wanted)]));
        assert_eq!((seen.broker_datas.len(), seen.queue_datas.len()), (1, 1), "b is not there");
    }
    assert_eq!(route(&inside, "T1").await.unwrap().broker_datas.len(), 2);
    let other = server.client_at("other").await;
    assert_eq!(route(&other, "T1").await, None);
    server.stop().await;
}

#[tokio::test]
async fn invalid_listener_addresses_are_rejected_with_a_reason_and_change_nothing() {
    let server = Server::start(LISTENERS).await;
    let client = server.client().await;
    assert_eq!(register_at(&client, "external=mq:1").await.code, ResponseCode::SUCCESS);
    for (listeners, remark) in [
        ("external=mq", "gantryListeners: `mq` of listener external is not host:port"),
        ("a=h:1,b=h:1,c=h:1,d=h:1,e=h:1,f=h:1,g=h:1,h=h:1,i=h:1", "gantryListeners: more than 8 listeners"),
    ] {
        let refused = register_at(&client, listeners).await;
        assert_eq!(code_and_remark(&refused), (1, remark));
    }
    let outside = server.client_at("external").await;
    assert_eq!(route(&outside, "T1").await.unwrap().broker_datas[0].broker_addrs[&0], "mq:1");
    server.stop().await;
}

#[tokio::test]
async fn starting_server_serves_requests_but_is_not_ready_until_warm_up_ends() {
    let server = Server::start("warmUpMillis=600000\n").await;
    assert!(server.get("/startupz").await.starts_with("HTTP/1.1 200 "));
    assert!(server.get("/livez").await.starts_with("HTTP/1.1 200 "));
    let early = server.get("/readyz").await;
    let reason =
        "warming up: brokers registered so far: 0, waiting for more for 600 s at most (warmUpMillis)";
    assert!(early.starts_with("HTTP/1.1 503 ") && early.contains(reason), "{early}");
    let client = server.client().await;
    register(&client, "a", 0, "a0:1").await;
    assert!(route(&client, "T1").await.is_some(), "it serves requests while warming up");
    until(async || server.get("/readyz").await.starts_with("HTTP/1.1 200 ")).await;
    server.stop().await;

    let alone = Server::start("warmUpMillis=1\n").await;
    until(async || alone.get("/readyz").await.starts_with("HTTP/1.1 200 ")).await;
    alone.stop().await;
}

/// Starts a name server that lacks the broker of a running one, and waits until it reports that.
async fn lacking_a_known_broker() -> (Server, Client, Server, Client) {
    let running = Server::start("").await;
    let of_b = running.client().await;
    register(&of_b, "b", 0, "b0:1").await;

    let starting = Server::start(&format!(
        "warmUpMillis=600000\nwarmUpKnownBrokersMillis=600000\nwarmUpPeers={}\n",
        running.addr
    ))
    .await;
    let of_a = starting.client().await;
    register(&of_a, "a", 0, "a0:1").await;

    let reason = "brokers that other name servers list have not registered: 1, such as b at b0:1;";
    until(async || starting.get("/readyz").await.contains(reason)).await;
    (running, of_b, starting, of_a)
}

#[tokio::test]
async fn starting_server_is_ready_once_the_brokers_of_its_peers_have_registered() {
    let (_running, _of_b, starting, client) = lacking_a_known_broker().await;
    register(&client, "b", 0, "b0:1").await;
    until(async || starting.get("/readyz").await.starts_with("HTTP/1.1 200 ")).await;
}

#[tokio::test]
async fn starting_server_does_not_wait_for_a_broker_that_is_gone() {
    let (_running, of_b, starting, _of_a) = lacking_a_known_broker().await;
    drop(of_b);
    until(async || starting.get("/readyz").await.starts_with("HTTP/1.1 200 ")).await;
}

#[tokio::test]
async fn server_whose_peers_have_no_brokers_or_never_respond_becomes_ready() {
    let empty = Server::start("warmUpMillis=600000\n").await;
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let peers = format!("{};{}", empty.addr, silent.local_addr().unwrap());
    let starting =
        Server::start(&format!("warmUpMillis=300\nwarmUpKnownBrokersMillis=600000\nwarmUpPeers={peers}\n"))
            .await;
    until(async || starting.get("/readyz").await.starts_with("HTTP/1.1 200 ")).await;
}

#[tokio::test]
async fn a_queue_list_is_served_to_every_zone_unless_an_order_configuration_is_in_effect() {
    for (is_enabled, conf, revision, groups) in [(false, "a:2;b:2;a:4", Some(7), 1), (true, "a:9", None, 0)] {
        let server = Server::start(&format!("orderMessageEnable={is_enabled}")).await;
        let client = server.client().await;
        let mut body = topics(&["T1", "T2"]);
        let state = [("queue.layout", "7/a:2+b:2;a:4///"), ("queue.layout.group", "a")];
        body.topic_config_serialize_wrapper.topic_config_table.get_mut("T1").unwrap().attributes =
            state.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
        let zoned = RegisterBroker { zone_name: Some("east".into()), ..broker("a", 0, "a0:1") };
        call(&client, RequestCode::REGISTER_BROKER, &zoned, &body.encode()).await;
        let entry = [("namespace", "ORDER_TOPIC_CONFIG"), ("key", "T1"), ("value", "a:9")];
        send(&client, RequestCode::PUT_KV_CONFIG, &entry).await;

        let query = [("topic", "T1"), ("__ZONE_MODE", "true"), ("__ZONE_NAME", "other")];
        let response = send(&client, RequestCode::GET_ROUTEINFO_BY_TOPIC, &query).await;
        let route = TopicRouteData::decode(&response.body).unwrap();
        assert_eq!((route.order_topic_conf.as_deref(), route.queue_layout_revision), (Some(conf), revision));
        assert_eq!(route.broker_datas.len(), groups);

        let names = TopicNames { topics: ["T1", "T2", "T9"].map(str::to_owned).into() };
        let response = call(&client, RequestCode::GET_QUEUE_LAYOUTS, &NoFields, &names.encode()).await;
        let expected = ServedLayouts {
            overridden: is_enabled.then(|| "T1".to_owned()).into_iter().collect(),
            revisions: revision.map(|revision| ("T1".to_owned(), revision)).into_iter().collect(),
        };
        assert_eq!(ServedLayouts::decode(&response.body).unwrap(), expected);
        server.stop().await;
    }
}
