//! Test fixture: a broker, a proxy and a gateway that enforce ACLs. The users `shop` and `bank` may use topic `t` and every group;
//! `guest` has no permission.

use std::time::Duration;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use proxy::grpc::client::{Channel, Requests, Responses};
use proxy::time::duration;
use proxy::v2::receive_message_response::Content;
use proxy::v2::*;
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::connection::Connection;
use tests::options::Options;
use tests::proxy::Proxy;

use crate::mqtt;
use crate::mqtt::client::{Client, connect_packet};

pub const PASSWORD: &str = "a-long-s3cr3t";

pub struct Fixture {
    pub proxy: Proxy,
    pub mqtt: mqtt::fixture::Fixture,
    _dir: TempDir,
}

impl Fixture {
    /// Starts both servers with `settings`. Each ignores those of the other.
    pub fn start(settings: &[(&str, &str)]) -> Fixture {
        Fixture::with_broker_settings(settings, &[])
    }

    pub fn with_broker_settings(settings: &[(&str, &str)], config: &[(&str, &str)]) -> Fixture {
        let dir = tempfile::tempdir().unwrap();
        let secret = dir.path().join("admin");
        std::fs::create_dir(&secret).unwrap();
        for (key, value) in [("username", "admin"), ("password", PASSWORD)] {
            std::fs::write(secret.join(key), value).unwrap();
        }
        let manifest = Options { config, ..Options::default() }.manifest("shared")
            + "  acl: { enabled: true, superUserSecretRef: { name: admin } }\n";
        let cluster = Cluster::with_arguments(&manifest, &[format!("--secret=admin={}", secret.display())]);
        let (inner, names) = (cluster.data().join("shared-access/inner-users"), cluster.name_server(0));
        let secured = [
            ("aclMode", "enforce"),
            ("innerUserFile", inner.to_str().unwrap()),
            ("allowPlainPasswords", "true"),
        ];
        let settings = [&secured, settings].concat();
        let own = [
            ("workerThreads", "2"),
            ("metadataRefreshMillis", "200"),
            ("shutdownTimeoutMillis", "0"),
            ("grpcClientConsumerMinLongPollingTimeoutMillis", "0"),
        ];
        let proxy = Proxy::start(&names, &[&own, &*settings].concat());
        let fixture =
            Fixture { proxy, mqtt: mqtt::fixture::Fixture::with_cluster(cluster, &settings), _dir: dir };
        let entries = ["Topic:t", "Group:*"]
            .map(|on| json!({"resource": on, "actions": ["Pub", "Sub"], "decision": "Allow"}));
        for user in ["shop", "bank", "guest"] {
            fixture.change_user(RequestCode::CREATE_USER, user, json!({"password": PASSWORD}));
        }
        for user in ["shop", "bank"] {
            fixture.change_user(RequestCode::CREATE_ACL, user, json!({"policies": [{"entries": entries}]}));
        }
        fixture
    }

    pub fn set_quotas(&self, user: &str, quotas: Value) {
        self.change_user(RequestCode::UPDATE_USER, user, json!({"quotas": quotas}));
    }

    pub async fn grpc(&self, user: &str) -> Channel {
        let mut channel = Channel::connect(&self.proxy.addr(), user).await.unwrap();
        channel.sign(user, PASSWORD);
        channel
    }

    /// Connects to the gateway. Returns the reason code of a rejection.
    pub fn device(&self, user: &str, id: &str) -> Result<Client, u8> {
        let mut client = Client::open(self.mqtt.gateway.mqtt);
        let connect = connect_packet(|c| {
            (c.username, c.password, c.client_id) = (Some(user.into()), Some(PASSWORD.into()), id.into())
        });
        match client.request(connect) {
            ("CONNACK", 0) => Ok(client),
            (_, code) => Err(code),
        }
    }

    pub fn await_proxy_metric(&self, name: &str, holds: impl Fn(f64) -> bool) {
        until(name, || self.proxy.metric(&format!("gantry_proxy_{name}"), "").is_some_and(&holds));
    }

    fn change_user(&self, code: RequestCode, user: &str, body: Value) {
        let cluster = &self.mqtt.cluster;
        let mut connection =
            Connection::connect(&cluster.broker(0)).unwrap().signing(Some(cluster.inner_user()));
        let fields = [("username", user), ("subject", &format!("User:{user}"))];
        let response = connection.call(code, &Fields(&fields), body.to_string().as_bytes()).unwrap();
        assert_eq!(response.code, ResponseCode::SUCCESS, "{}", response.remark);
    }
}

pub fn name(name: &str) -> Option<Resource> {
    Some(Resource { name: name.into(), ..Default::default() })
}

pub fn with_id(channel: &Channel, id: usize) -> Channel {
    let mut channel = channel.clone();
    channel.metadata.insert("x-mq-client-id", id.into());
    channel
}

/// Returns the code of the first response, which has its status in the same field for every RPC.
pub async fn code(mut responses: Responses) -> Code {
    responses.next::<HeartbeatResponse>().await.unwrap().unwrap().status.unwrap().code()
}

pub async fn send(channel: &Channel, size: usize) -> Code {
    let system_properties = Some(SystemProperties { message_id: "ID".into(), ..Default::default() });
    let message =
        Message { topic: name("t"), system_properties, body: vec![7; size].into(), ..Default::default() };
    code(channel.start("SendMessage", SendMessageRequest { messages: vec![message] }).await.unwrap()).await
}

pub fn receive_request(group: &str, wait: Duration) -> ReceiveMessageRequest {
    ReceiveMessageRequest {
        group: name(group),
        message_queue: Some(MessageQueue { topic: name("t"), ..Default::default() }),
        batch_size: 1,
        invisible_duration: Some(duration(600_000)),
        long_polling_timeout: Some(duration(wait.as_millis() as i64)),
        ..Default::default()
    }
}

/// Receives and acknowledges a message on its first delivery, and returns its size.
pub async fn consume(channel: &Channel, group: &str, wait: Duration) -> Result<usize, Code> {
    let responses = channel.start("ReceiveMessage", receive_request(group, wait)).await.unwrap();
    let parts = responses.all::<ReceiveMessageResponse>().await.unwrap();
    let message = match (&parts[0].content, &parts[1].content) {
        (_, Some(Content::Message(message))) => message,
        (Some(Content::Status(status)), _) => return Err(status.code()),
        other => panic!("{other:?}"),
    };
    let system = message.system_properties.as_ref().unwrap();
    let entries =
        vec![AckMessageEntry { receipt_handle: system.receipt_handle().into(), ..Default::default() }];
    let ack =
        channel.start("AckMessage", AckMessageRequest { topic: name("t"), group: name(group), entries });
    assert_eq!((code(ack.await.unwrap()).await, system.delivery_attempt()), (Code::Ok, 1));
    Ok(message.body.len())
}

/// Opens the telemetry stream of a producer that names topic `t` this many times.
pub async fn open_telemetry(channel: &Channel, topics: usize) -> std::io::Result<(Requests, Responses)> {
    let publishing = Publishing { topics: vec![name("t").unwrap(); topics], ..Default::default() };
    let settings = Settings { pub_sub: Some(settings::PubSub::Publishing(publishing)), ..Default::default() };
    let command = Some(telemetry_command::Command::Settings(settings));
    let mut stream = channel.open("Telemetry", TelemetryCommand { status: None, command }).await?;
    stream.1.next::<TelemetryCommand>().await?;
    Ok(stream)
}
