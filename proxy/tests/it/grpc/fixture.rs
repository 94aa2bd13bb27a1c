//! Test fixture: a proxy, a scripted name server and two scripted brokers, with topic T and group G. Calls run in tasks
//! while the test responds as the brokers.

use std::time::Duration;

use daemon::signals::Shutdown;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::{self, NewRecord};
use proxy::grpc::client::{Channel, Requests, Responses};
use proxy::time::{duration, now_ms};
use proxy::v2::receive_message_response::Content;
use proxy::v2::telemetry_command::Command;
use proxy::v2::*;
use proxy::{Config, Listeners, RunError};
use serde_json::{Map, Value, json};
use testkit::wait::asynchronous::{until_within, within};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use crate::grpc::scripted::{CannedResponses, ReceivedRequest, ScriptedServer};

pub const SEND: RequestCode = RequestCode::SEND_MESSAGE_V2;
pub const POP: RequestCode = RequestCode::POP_MESSAGE;
pub const ACK: RequestCode = RequestCode::ACK_MESSAGE;
pub const CHANGE: RequestCode = RequestCode::CHANGE_MESSAGE_INVISIBLETIME;
pub const STORED: &[(&str, &str)] =
    &[("msgId", "7F00000100002A9F0000000000000384"), ("queueId", "0"), ("queueOffset", "5")];

pub struct Fixture {
    /// The initial master of group a.
    pub one: ScriptedServer,
    pub two: ScriptedServer,
    pub canned: CannedResponses,
    pub addr: String,
    pub remoting_addr: String,
    pub channel: Channel,
    pub shutdown: Shutdown,
    pub running: JoinHandle<Result<(), RunError>>,
    http: String,
}

/// What all unary responses have in common.
#[derive(prost::Message)]
struct AnyResponse {
    #[prost(message, tag = "1")]
    status: Option<Status>,
}

impl Fixture {
    pub async fn start(settings: &[(&str, &str)]) -> Fixture {
        let canned = CannedResponses::default();
        let server = || ScriptedServer::start(canned.clone());
        let (names, one, two) = tokio::join!(server(), server(), server());
        let always =
            [("namesrvAddr", &*names.addr), ("grpcClientConsumerMaxLongPollingTimeoutMillis", "60000")];
        let pairs: Vec<_> =
            always.iter().chain(settings).map(|(key, value)| (key.to_string(), value.to_string())).collect();
        let config = Config::from_properties(&pairs).unwrap();
        assert_eq!(config.unknown, []);
        let bind = || TcpListener::bind("127.0.0.1:0");
        let (grpc, remoting, health) = tokio::try_join!(bind(), bind(), bind()).unwrap();
        let [addr, remoting_addr, http] =
            [&grpc, &remoting, &health].map(|socket| socket.local_addr().unwrap().to_string());
        let (channel, shutdown) = (connect(&addr).await, Shutdown::new());
        let listeners = Listeners { grpc, remoting: Some(remoting), http: Some(health) };
        let running = tokio::spawn(proxy::run(config, listeners, shutdown.clone()));
        let fixture = Fixture { one, two, canned, addr, remoting_addr, channel, shutdown, running, http };
        fixture.set_masters(&[("a", &fixture.one)]);
        fixture.set_response(RequestCode::GET_TOPIC_CONFIG, json!({"attributes": {"message.type": "MIXED"}}));
        fixture.set_response(RequestCode::GET_SUBSCRIPTIONGROUP_CONFIG, json!({"retryMaxTimes": 2}));
        fixture.set_response(RequestCode::PROXIED_CLIENTS, json!({}));
        fixture.always_reject(RequestCode::CLIENT_PRESENCE, ResponseCode::REQUEST_CODE_NOT_SUPPORTED);
        fixture.until_page_contains("/readyz", " 200 ").await;
        fixture
    }

    pub fn set_response(&self, code: RequestCode, body: Value) {
        self.canned.lock().insert(code, (ResponseCode::SUCCESS, body.to_string()));
    }

    pub fn always_reject(&self, code: RequestCode, with: ResponseCode) {
        self.canned.lock().insert(code, (with, String::new()));
    }

    /// Makes the name server list these masters, each with one queue.
    pub fn set_masters(&self, masters: &[(&str, &ScriptedServer)]) {
        let group = |(name, master): &(&str, &ScriptedServer)| {
            (name.to_string(), json!({"brokerName": name, "brokerAddrs": {"0": master.addr}}))
        };
        let groups: Map<_, _> = masters.iter().map(group).collect();
        let queues: Vec<_> = groups
            .keys()
            .map(|name| json!({"brokerName": name, "perm": 6, "readQueueNums": 1, "writeQueueNums": 1}))
            .collect();
        self.set_response(RequestCode::GET_BROKER_CLUSTER_INFO, json!({"brokerAddrTable": groups}));
        self.set_response(
            RequestCode::GET_ROUTEINFO_BY_TOPIC,
            json!({"brokerDatas": Vec::from_iter(groups.values()), "queueDatas": queues}),
        );
    }

    pub fn call<R: prost::Message + Default + 'static>(
        &self,
        rpc: &'static str,
        request: impl prost::Message + 'static,
    ) -> JoinHandle<R> {
        let channel = self.channel.clone();
        tokio::spawn(async move { with_timeout(channel.call(rpc, request)).await.unwrap() })
    }

    pub fn code(&self, rpc: &'static str, request: impl prost::Message + 'static) -> JoinHandle<Code> {
        let response = self.call::<AnyResponse>(rpc, request);
        tokio::spawn(async move { response.await.unwrap().status.unwrap().code() })
    }

    pub fn send(&self, change: fn(&mut SystemProperties)) -> JoinHandle<Code> {
        self.code("SendMessage", SendMessageRequest { messages: vec![message(change)] })
    }

    pub fn ack(&self, handle: &str) -> JoinHandle<Code> {
        let entries = vec![AckMessageEntry { receipt_handle: handle.into(), ..Default::default() }];
        self.code("AckMessage", AckMessageRequest { topic: name("T"), group: name("G"), entries })
    }

    /// Returns the status and the receipt handles.
    pub fn receive(&self, request: ReceiveMessageRequest) -> JoinHandle<(Code, Vec<String>)> {
        let channel = self.channel.clone();
        tokio::spawn(async move {
            let mut seen = (Code::Unspecified, Vec::new());
            for part in with_timeout(channel.start("ReceiveMessage", request))
                .await
                .unwrap()
                .all::<ReceiveMessageResponse>()
                .await
                .unwrap()
            {
                match part.content.unwrap() {
                    Content::Status(status) => seen.0 = status.code(),
                    Content::Message(message) => {
                        seen.1.extend(message.system_properties.unwrap().receipt_handle)
                    }
                    Content::DeliveryTimestamp(_) => {}
                }
            }
            seen
        })
    }

    /// Opens a telemetry stream and waits for the response to the settings.
    pub async fn open_telemetry(&self, pub_sub: settings::PubSub) -> std::io::Result<(Requests, Responses)> {
        let command = Some(Command::Settings(Settings { pub_sub: Some(pub_sub), ..Default::default() }));
        let (requests, mut responses) =
            self.channel.open("Telemetry", TelemetryCommand { status: None, command }).await?;
        with_timeout(responses.next::<TelemetryCommand>()).await?.unwrap();
        Ok((requests, responses))
    }

    /// Returns once the proxy has read all earlier requests.
    pub async fn sync(&self) {
        for _ in 0..2 {
            self.code("Heartbeat", HeartbeatRequest::default()).await.unwrap();
        }
    }

    pub async fn until_metric(&self, name: &str, value: usize) {
        self.until_page_contains("/metrics", &format!("\ngantry_proxy_{name} {value}.0\n")).await;
    }

    pub async fn until_page_contains(&self, path: &str, text: &str) {
        self.until_page(path, |page| page.contains(text)).await;
    }

    pub async fn until_page(&self, path: &str, holds: impl Fn(&str) -> bool) {
        let port = self.http.parse::<std::net::SocketAddr>().unwrap().port();
        until(async || testkit::http::get_async(port, path).await.is_some_and(|page| holds(&page))).await;
    }
}

pub async fn connect(addr: &str) -> Channel {
    let mut channel = Channel::connect(addr, "client").await.unwrap();
    channel.timeout = Duration::from_secs(70);
    channel
}

/// Shorter than any call's deadline, so that no test passes merely because a call times out.
const DEADLINE: Duration = Duration::from_secs(45);

pub async fn with_timeout<T>(work: impl Future<Output = T>) -> T {
    within("the call ends", DEADLINE, work).await
}

pub async fn until(holds: impl AsyncFnMut() -> bool) {
    until_within("the condition holds", DEADLINE, holds).await;
}

pub fn name(name: &str) -> Option<Resource> {
    Some(Resource { name: name.into(), ..Default::default() })
}

pub fn producer() -> settings::PubSub {
    settings::PubSub::Publishing(Publishing { topics: Vec::from_iter(name("T")), ..Default::default() })
}

pub fn consumer() -> settings::PubSub {
    let subscriptions = vec![SubscriptionEntry { topic: name("T"), expression: None }];
    settings::PubSub::Subscription(Subscription { group: name("G"), subscriptions, ..Default::default() })
}

pub fn message(change: fn(&mut SystemProperties)) -> Message {
    let mut system = SystemProperties { message_id: "ID".into(), ..Default::default() };
    change(&mut system);
    Message { topic: name("T"), system_properties: Some(system), body: "body".into(), ..Default::default() }
}

pub fn simple() -> ReceiveMessageRequest {
    let message_queue = Some(MessageQueue { topic: name("T"), ..Default::default() });
    ReceiveMessageRequest {
        group: name("G"),
        message_queue,
        invisible_duration: Some(duration(600_000)),
        ..Default::default()
    }
}

pub fn push() -> ReceiveMessageRequest {
    ReceiveMessageRequest { auto_renew: true, ..simple() }
}

pub fn record() -> NewRecord<'static> {
    NewRecord { properties: "UNIQ_KEY\u{1}ID\u{2}PGROUP\u{1}T", ..NewRecord::of("T", 0, b"body") }
}

/// Returns a record at offset 5 of its queue and 900 of the log.
pub fn stored(record: NewRecord<'_>) -> Vec<u8> {
    let mut bytes = Vec::new();
    record.encode(&mut bytes);
    message::assign(&mut bytes, 5, 900, 0);
    bytes
}

/// Responds to a pop or a change of invisible time, and returns the broker's handle.
pub fn respond_with_handle(request: &ReceivedRequest, body: &[u8]) -> String {
    let now = now_ms().to_string();
    request.succeed(
        &[("popTime", &now), ("invisibleTime", "600000"), ("reviveQid", "1"), ("restNum", "0")],
        body,
    );
    format!("5 {now} 600000 1 0 a 0 5")
}
