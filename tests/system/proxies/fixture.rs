//! Test fixture: three masters and two proxies, and a consumer that opens a connection per call, as nginx does.

use std::time::Duration;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use proxy::grpc::client::{Channel, Requests, Responses};
use proxy::time::duration;
use proxy::v2::receive_message_response::Content;
use proxy::v2::telemetry_command::Command;
use proxy::v2::*;
use serde_json::Value;
use tempfile::TempDir;
use testkit::ports::Slot;
use testkit::wait::until;
use tests::connection::{Connection, Response};
use tests::group::{name_server, owned};
use tests::proxy::Proxy;
use tests::server::{Program, Server};

pub const MASTERS: [&str; 3] = ["a", "b", "c"];
/// The invisible time of push consumers, and their timeout.
pub const INVISIBLE: Duration = Duration::from_secs(18);

pub struct Fixture {
    pub proxies: [Proxy; 2],
    pub masters: [Server; 3],
    name_server: Server,
    _resources: (TempDir, Slot),
}

impl Fixture {
    pub fn start() -> Fixture {
        Fixture::start_with(|_| ())
    }

    /// Calls `prepare` with each master before its start.
    pub fn start_with(prepare: impl Fn(&Server)) -> Fixture {
        let (slot, dir) = (Slot::take(), tempfile::tempdir().unwrap());
        let name_server = name_server(dir.path(), slot.offset);
        let server = |name: &str, port: u16, settings: &[(&str, &str)]| {
            let ports = [port, port + 3].map(|port| port + slot.offset);
            let server = Server::new(dir.path(), name, Program::Broker, ports, None, &owned(settings));
            server.set("bindAddress", "127.0.0.1");
            server.set("namesrvAddr", &name_server.addr());
            server.set("listenPort", &ports[0].to_string());
            server.set("healthPort", &ports[1].to_string());
            server
        };
        let masters = [0, 1, 2].map(|index: u16| {
            let (name, port) = (MASTERS[usize::from(index)], 10911 + 20 * index);
            let settings = [
                ("brokerName", name),
                ("brokerIP1", "127.0.0.1"),
                ("haListenPort", &(port + 1 + slot.offset).to_string()),
                ("storePathRootDir", &dir.path().join(name).join("store").display().to_string()),
                ("mappedFileSizeCommitLog", "128KiB"),
                ("maxMessageSize", "16KiB"),
                // Test machines often have fuller disks than the defaults allow.
                ("diskMaxUsedSpaceRatio", "95"),
                ("diskSpaceCleanForciblyRatio", "97"),
                ("diskSpaceWarningLevelRatio", "98"),
            ];
            server(name, port, &settings)
        });
        let invisible = INVISIBLE.as_millis().to_string();
        let settings = [
            ("defaultInvisibleTimeMills", &*invisible),
            ("clientTimeoutMillis", &invisible),
            ("minInvisibleTimeMillsForRecv", "1"),
            ("grpcClientConsumerMinLongPollingTimeoutMillis", "0"),
            ("grpcClientConsumerMaxLongPollingTimeoutMillis", "60000"),
        ];

        name_server.start_and_wait();
        masters.iter().for_each(prepare);
        masters.iter().for_each(Server::start);
        masters.iter().for_each(Server::wait_ready);
        let proxies = std::array::from_fn(|_| Proxy::start(&name_server.addr(), &settings));
        Fixture { proxies, masters, name_server, _resources: (dir, slot) }
    }

    pub fn call(&self, master: usize, code: RequestCode, fields: &[(&str, &str)], body: &[u8]) -> Response {
        let mut connection = Connection::connect(&self.masters[master].addr()).unwrap();
        let response = connection.call(code, &Fields(fields), body).unwrap();
        assert_eq!(response.code, ResponseCode::SUCCESS, "{}", response.remark);
        response
    }

    /// Creates a topic with one queue on each master.
    pub fn create_topic(&self, topic: &str, message_type: &str) {
        let fields = [
            ("topic", topic),
            ("defaultTopic", "TBW102"),
            ("readQueueNums", "1"),
            ("writeQueueNums", "1"),
            ("perm", "6"),
            ("topicFilterType", "SINGLE_TAG"),
            ("order", "false"),
            ("attributes", &format!("+message.type={message_type}")),
        ];
        (0..3).for_each(|master| _ = self.call(master, RequestCode::UPDATE_AND_CREATE_TOPIC, &fields, b""));
        self.wait_until_routed(topic);
    }

    pub fn wait_until_routed(&self, topic: &str) {
        let mut connection = Connection::connect(&self.name_server.addr()).unwrap();
        until("all masters in the route", || {
            let route =
                connection.call(RequestCode::GET_ROUTEINFO_BY_TOPIC, &Fields(&[("topic", topic)]), b"");
            let route = String::from_utf8(route.unwrap().body).unwrap();
            self.masters.iter().all(|master| route.contains(&master.addr()))
        });
    }

    pub fn create_group(&self, config: &Value) {
        for master in 0..3 {
            self.call(
                master,
                RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
                &[],
                config.to_string().as_bytes(),
            );
        }
    }

    pub fn send(&self, master: usize, topic: &str, body: &str) {
        self.send_with(master, topic, body, "");
    }

    pub fn send_with(&self, master: usize, topic: &str, body: &str, properties: &str) {
        let values = ["P", topic, "TBW102", "1", "0", "0", "0", "0", properties];
        let fields = Vec::from_iter(["a", "b", "c", "d", "e", "f", "g", "h", "i"].into_iter().zip(values));
        self.call(master, RequestCode::SEND_MESSAGE_V2, &fields, body.as_bytes());
    }

    pub fn consumer<'a>(&'a self, id: &'a str, group: &'a str, topic: &'a str) -> Consumer<'a> {
        Consumer { fixture: self, id, group, topic, filter: None }
    }
}

/// The first argument of each call is the proxy that gets it.
pub struct Consumer<'a> {
    fixture: &'a Fixture,
    id: &'a str,
    group: &'a str,
    topic: &'a str,
    filter: Option<FilterExpression>,
}

#[derive(Debug)]
pub struct Received {
    pub body: String,
    pub attempt: i32,
    handle: String,
}

impl Consumer<'_> {
    pub fn with_tag(self, tag: &str) -> Self {
        let filter = FilterExpression { r#type: FilterType::Tag.into(), expression: tag.into() };
        Consumer { filter: Some(filter), ..self }
    }

    pub async fn connect(&self, proxy: usize) -> Channel {
        let mut channel = Channel::connect(&self.fixture.proxies[proxy].addr(), self.id).await.unwrap();
        channel.timeout = Duration::from_secs(70);
        channel
    }

    pub async fn open_telemetry(&self, channel: &Channel, kind: ClientType) -> (Requests, Responses) {
        let subscriptions =
            vec![SubscriptionEntry { topic: name(self.topic), expression: self.filter.clone() }];
        let subscription = Subscription { group: name(self.group), subscriptions, ..Default::default() };
        let (client_type, pub_sub) = (Some(kind.into()), Some(settings::PubSub::Subscription(subscription)));
        let command = Some(Command::Settings(Settings { client_type, pub_sub, ..Default::default() }));
        let mut stream = channel.open("Telemetry", TelemetryCommand { status: None, command }).await.unwrap();
        stream.1.next::<TelemetryCommand>().await.unwrap().unwrap();
        stream
    }

    /// Calls Heartbeat or NotifyClientTermination, which have the same fields.
    pub async fn notify(&self, proxy: usize, rpc: &str) -> Code {
        let request = NotifyClientTerminationRequest { group: name(self.group) };
        let response: HeartbeatResponse = self.connect(proxy).await.call(rpc, request).await.unwrap();
        response.status.unwrap().code()
    }

    pub async fn subscribe_lite(&self, proxy: usize, lite_topic: &str) {
        let request = SyncLiteSubscriptionRequest {
            action: LiteSubscriptionAction::PartialAdd.into(),
            topic: name(self.topic),
            group: name(self.group),
            lite_topic_set: vec![lite_topic.into()],
            ..Default::default()
        };
        let response: SyncLiteSubscriptionResponse =
            self.connect(proxy).await.call("SyncLiteSubscription", request).await.unwrap();
        assert_eq!(response.status.unwrap().code(), Code::Ok);
    }

    /// Returns a simple consumer's request that names the first master.
    pub fn request(&self, poll_ms: i64) -> ReceiveMessageRequest {
        let broker = Some(Broker { name: MASTERS[0].into(), ..Default::default() });
        ReceiveMessageRequest {
            group: name(self.group),
            message_queue: Some(MessageQueue { topic: name(self.topic), broker, ..Default::default() }),
            filter_expression: self.filter.clone(),
            batch_size: 16,
            invisible_duration: Some(duration(600_000)),
            long_polling_timeout: Some(duration(poll_ms)),
            ..Default::default()
        }
    }

    /// Receives as a simple consumer, and fails if the receive ends empty.
    pub async fn receive(&self, proxy: usize) -> Vec<Received> {
        let received = receive(&self.connect(proxy).await, self.request(60_000)).await;
        assert!(!received.is_empty(), "a receive of group {} ended empty", self.group);
        received
    }

    pub async fn ack(&self, proxy: usize, message: &Received) -> Code {
        let entries = vec![AckMessageEntry { receipt_handle: message.handle.clone(), ..Default::default() }];
        let request = AckMessageRequest { topic: name(self.topic), group: name(self.group), entries };
        let response: AckMessageResponse =
            self.connect(proxy).await.call("AckMessage", request).await.unwrap();
        response.status.unwrap().code()
    }
}

pub async fn receive(channel: &Channel, request: ReceiveMessageRequest) -> Vec<Received> {
    let (responses, mut received) = (channel.start("ReceiveMessage", request).await.unwrap(), Vec::new());
    for part in responses.all::<ReceiveMessageResponse>().await.unwrap() {
        match part.content.unwrap() {
            Content::Status(status) => {
                assert!(matches!(status.code(), Code::Ok | Code::MessageNotFound), "{status:?}")
            }
            Content::Message(Message { body, system_properties, .. }) => {
                let (body, system) = (String::from_utf8(body.into()).unwrap(), system_properties.unwrap());
                received.push(Received {
                    body,
                    attempt: system.delivery_attempt(),
                    handle: system.receipt_handle().into(),
                });
            }
            Content::DeliveryTimestamp(_) => {}
        }
    }
    received
}

fn name(name: &str) -> Option<Resource> {
    Some(Resource { name: name.into(), ..Default::default() })
}
