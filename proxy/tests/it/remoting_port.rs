//! Tests of the remoting port between a minimal client and scripted servers, which decide when each frame arrives. For
//! real brokers, see `tests/system/remoting_port.rs`.

use std::time::{Duration, Instant};

use protocol::codes::{RequestCode as Code, ResponseCode};
use protocol::frame::{self, CommandHead, Decoded};
use protocol::header::{FLAG_ACCEPTS_PARTS, FLAG_RESPONSE, Serialization, VERSION, language_byte};
use protocol::requests::{EncodeExt, Fields, NoFields, PULL_SUSPEND, PullMessage};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::grpc::fixture::{Fixture, SEND, with_timeout};
use crate::grpc::scripted::{ReceivedRequest, ScriptedServer};

const SUCCESS: ResponseCode = ResponseCode::SUCCESS;
const UNAVAILABLE: ResponseCode = ResponseCode::SERVICE_NOT_AVAILABLE;
const V4_9_8: i32 = 409;

struct Client {
    socket: TcpStream,
    input: Vec<u8>,
    language: &'static str,
    version: i32,
    opaque: i32,
}

/// A frame from the proxy.
#[derive(Debug)]
struct Frame {
    code: i32,
    opaque: i32,
    remark: String,
    fields: String,
    body: String,
}

/// A request with the group that it is for.
struct To<'a, T>(&'a str, T);

#[tokio::test]
async fn request_reaches_its_group_with_only_another_opaque_id() {
    let mut fixture = start().await;
    let mut client = Client::connect(&fixture, V4_9_8).await;
    let fields = [("n", "b"), ("i", "KEYS\u{1}\"é\"\u{2}"), ("AccessKey", "ann"), ("Signature", "c2ln")];

    for serialization in [Serialization::Json, Serialization::Binary] {
        let head = CommandHead { serialization, flag: FLAG_ACCEPTS_PARTS, ..client.head(SEND) };
        client.write(&head, &Fields(&fields), "body").await;

        let sent = fixture.two.expect(SEND).await;
        let header = sent.view().header;
        assert_eq!((header.serialization, header.version, header.flag), (serialization, V4_9_8, 0));
        assert_eq!((format!("{:?}", header.ext), sent.body()), (map(&fields), "body".to_owned()));

        sent.succeed(&[("queueOffset", "5")], b"");
        let response = client.next().await;
        assert_eq!((response.opaque, response.fields), (head.opaque, map(&[("queueOffset", "5")])));
    }
    fixture.one.assert_no_request();
}

#[tokio::test]
async fn a_send_that_an_older_broker_reports_as_not_durable_is_an_error() {
    let mut fixture = start().await;
    let mut client = Client::connect(&fixture, V4_9_8).await;

    for code in [10, 11, 12] {
        let head = client.head(SEND);
        client.write(&head, &Fields(&[("n", "b")]), "body").await;
        fixture.two.expect(SEND).await.respond_with(ResponseCode(code));

        let response = client.next().await;
        assert_eq!((response.opaque, response.code), (head.opaque, UNAVAILABLE.0));
        assert!(response.remark.ends_with("send it again"), "{response:?}");
    }
}

#[tokio::test]
async fn route_names_only_the_proxy_and_keeps_the_queue_list() {
    let fixture = Fixture::start(&[("remotingAccessAddr", "mq.example.com:443")]).await;
    let group = |name, members| json!({"brokerName": name, "brokerAddrs": members, "cluster": "", "enableActingMaster": false});
    let route = |a, b| json!({"brokerDatas": [group("a", a), group("b", b)], "orderTopicConf": "a:4;a:4", "queueDatas": [], "filterServerTable": {}});
    fixture.set_response(
        Code::GET_ROUTEINFO_BY_TOPIC,
        route(json!({"0": fixture.one.addr, "1": fixture.two.addr}), json!({"2": fixture.two.addr})),
    );

    let mut client = Client::connect(&fixture, VERSION).await;
    let response = client.call(Code::GET_ROUTEINFO_BY_TOPIC, &Fields(&[("topic", "T")]), "").await;
    assert_eq!(
        serde_json::from_str::<Value>(&response.body).unwrap(),
        route(json!({"0": "mq.example.com:443"}), json!({"2": "mq.example.com:443"}))
    );

    fixture.always_reject(Code::GET_ROUTEINFO_BY_TOPIC, ResponseCode::TOPIC_NOT_EXIST);
    let response = client.call(Code::GET_ROUTEINFO_BY_TOPIC, &Fields(&[("topic", "T")]), "").await;
    assert_eq!(response.code, ResponseCode::TOPIC_NOT_EXIST.0);
}

#[tokio::test]
async fn lost_connection_fails_a_send_once_and_leaves_consumers_where_they_are() {
    let mut fixture = start().await;
    let mut client = Client::connect(&fixture, V4_9_8).await;

    client.send(SEND, &Fields(&[("n", "a")]), "first").await;
    client.send(Code::PULL_MESSAGE, &To("a", long_poll(7)), "").await;
    client.send(Code::QUERY_CONSUMER_OFFSET, &Fields(&[("bname", "a")]), "").await;
    fixture.one.expect(SEND).await;
    fixture.one.expect(Code::PULL_MESSAGE).await;
    fixture.one.expect(Code::QUERY_CONSUMER_OFFSET).await.disconnect();

    let send = client.next().await;
    assert!(send.code == UNAVAILABLE.0 && send.remark.contains("may have been executed"), "{send:?}");
    let pull = client.next().await;
    assert!(pull.code == ResponseCode::PULL_NOT_FOUND.0, "{pull:?}");
    assert!(pull.fields.contains(r#""nextBeginOffset": "7""#), "{pull:?}");
    // This client would take any error for a missing offset.
    let offset = client.next().await;
    assert_eq!((offset.code, offset.fields.as_str()), (SUCCESS.0, "{}"));

    client.send(SEND, &Fields(&[("n", "a")]), "second").await;
    assert_eq!(fixture.one.expect(SEND).await.body(), "second");
}

#[tokio::test]
async fn go_away_of_a_master_does_not_reach_the_client() {
    let mut fixture = start().await;
    let mut client = Client::connect(&fixture, VERSION).await;

    client.send(SEND, &Fields(&[("n", "a")]), "").await;
    fixture.one.expect(SEND).await.respond_with(ResponseCode::GO_AWAY);
    assert_eq!(client.next().await.code, UNAVAILABLE.0);

    client.send(Code::PULL_MESSAGE, &To("a", long_poll(7)), "").await;
    fixture.one.expect(Code::PULL_MESSAGE).await.respond_with(ResponseCode::GO_AWAY);
    assert_eq!(client.next().await.code, ResponseCode::PULL_NOT_FOUND.0);
}

#[tokio::test]
async fn new_master_gets_no_send_before_the_earlier_ones_have_ended() {
    let mut fixture = start().await;
    let mut successor = ScriptedServer::start(fixture.canned.clone()).await;
    let mut client = Client::connect(&fixture, VERSION).await;
    let first = client.send(SEND, &Fields(&[("n", "a")]), "first").await;
    let _unanswered = fixture.one.expect(SEND).await;

    fixture.set_masters(&[("a", &successor), ("b", &fixture.two)]);
    let mut responses = Vec::new();
    let mut has_moved = false;
    while !has_moved {
        let opaque = client.send(SEND, &Fields(&[("n", "a")]), "later").await;
        tokio::select! {
            early = fixture.one.expect(SEND) => early.respond_with(SUCCESS),
            received = successor.expect(SEND) => {
                received.respond_with(SUCCESS);
                has_moved = true;
            }
        }
        responses.extend(client.until_response(opaque).await);
    }

    let ended = responses.iter().find(|response| response.opaque == first);
    assert_eq!(ended.map(|response| response.code), Some(UNAVAILABLE.0));
}

#[tokio::test]
async fn old_master_has_a_second_to_pass_on_its_one_way_requests() {
    assert_grace_period(SEND, "n").await;
    assert_grace_period(Code::UPDATE_CONSUMER_OFFSET, "bname").await;
}

async fn assert_grace_period(code: Code, group_field: &str) {
    let mut fixture = start().await;
    let mut successor = ScriptedServer::start(fixture.canned.clone()).await;
    let mut client = Client::connect(&fixture, VERSION).await;
    let oneway = client.head(code).oneway();

    let mut last_to_old_master = Instant::now();
    client.write(&oneway, &Fields(&[(group_field, "a")]), "").await;
    fixture.one.expect(code).await;

    fixture.set_masters(&[("a", &successor), ("b", &fixture.two)]);
    loop {
        let written_at = Instant::now();
        client.write(&oneway, &Fields(&[(group_field, "a")]), "").await;
        tokio::select! {
            _ = fixture.one.expect(code) => last_to_old_master = written_at,
            _ = successor.expect(code) => break,
        }
    }
    assert!(last_to_old_master.elapsed() >= Duration::from_secs(1), "{}", code.name());
}

#[tokio::test]
async fn new_connection_repeats_the_heartbeat_and_the_unregistration_after_it() {
    let mut fixture = start().await;
    let mut client = Client::connect(&fixture, VERSION).await;

    let mut last = None;
    for (code, body) in [(Code::HEART_BEAT, "old"), (Code::HEART_BEAT, "new"), (Code::UNREGISTER_CLIENT, "")]
    {
        client.send(code, &NoFields, body).await;
        fixture.two.expect(code).await.succeed(&[("IS_SUPPORT_HEART_BEAT_V2", "true")], b"");
        last.insert(fixture.one.expect(code).await).respond_with(SUCCESS);

        let response = client.next().await;
        assert_eq!((response.code, response.fields.as_str()), (SUCCESS.0, "{}"));
    }

    last.unwrap().disconnect();
    assert_eq!(fixture.one.expect(Code::HEART_BEAT).await.body(), "new");
    fixture.one.expect(Code::UNREGISTER_CLIENT).await;

    let mut added = ScriptedServer::start(fixture.canned.clone()).await;
    fixture.set_masters(&[("a", &fixture.one), ("b", &fixture.two), ("c", &added)]);
    assert_eq!(added.expect(Code::HEART_BEAT).await.body(), "new");
    added.expect(Code::UNREGISTER_CLIENT).await;
    fixture.two.assert_no_request();
}

#[tokio::test]
async fn requests_of_two_masters_with_one_opaque_id_get_their_own_responses() {
    let mut fixture = start().await;
    let mut client = Client::connect(&fixture, VERSION).await;
    for (group, master) in [("a", &mut fixture.one), ("b", &mut fixture.two)] {
        client.send(SEND, &Fields(&[("n", group)]), "").await;
        master.expect(SEND).await.ask(Code::GET_CONSUMER_RUNNING_INFO, 77, group.as_bytes());
    }

    for request in [client.next().await, client.next().await] {
        let head = CommandHead {
            flag: FLAG_RESPONSE,
            ..CommandHead::request(Serialization::Json, 0, request.opaque)
        };
        client.write(&head, &NoFields, &request.body).await;
    }

    let describe = |response: ReceivedRequest| (response.view().header.opaque, response.body());
    assert_eq!(describe(fixture.one.next().await), (77, "a".to_owned()));
    assert_eq!(describe(fixture.two.next().await), (77, "b".to_owned()));
}

#[tokio::test]
async fn consumer_list_has_the_members_that_only_one_master_knows() {
    let mut fixture = start().await;
    let mut client = Client::connect(&fixture, VERSION).await;
    let list = |ids: &[&str]| json!({"consumerIdList": ids}).to_string();
    let code = Code::GET_CONSUMER_LIST_BY_GROUP;

    client.send(code, &NoFields, "").await;
    fixture.one.expect(code).await.succeed(&[], list(&["a", "proxied"]).as_bytes());
    fixture.two.expect(code).await.succeed(&[], list(&["b", "proxied"]).as_bytes());
    assert_eq!(client.next().await.body, list(&["a", "b", "proxied"]));

    client.send(code, &NoFields, "").await;
    fixture.one.expect(code).await.reject(ResponseCode::SYSTEM_ERROR, "no consumer for this group");
    fixture.two.expect(code).await.succeed(&[], list(&["b"]).as_bytes());
    assert_eq!(client.next().await.body, list(&["b"]));
}

#[tokio::test]
async fn held_heartbeat_reaches_the_master_before_an_earlier_pull() {
    let mut fixture = Fixture::start(&[]).await;
    let mut client = Client::connect(&fixture, VERSION).await;
    client.send(Code::PULL_MESSAGE, &To("a", long_poll(7)), "").await;
    client.send(Code::HEART_BEAT, &NoFields, "").await;
    // The proxy responds to this itself, and so has read the others.
    client.call(Code::GET_BROKER_CONFIG, &NoFields, "").await;

    fixture.one.expect(Code::RELAYED_FOR).await.respond_with(SUCCESS);
    fixture.one.expect(Code::HEART_BEAT).await;
    fixture.one.expect(Code::PULL_MESSAGE).await;
}

#[tokio::test]
async fn send_fails_before_the_attempt_to_connect_does() {
    let mut fixture = Fixture::start(&[]).await;
    let mut client = Client::connect(&fixture, VERSION).await;
    client.send(SEND, &Fields(&[("n", "a")]), "").await;
    let _unanswered = fixture.one.expect(Code::RELAYED_FOR).await;

    let response = client.next().await;
    assert!(response.code == UNAVAILABLE.0 && !response.remark.contains("connect to"), "{response:?}");
}

#[tokio::test]
async fn search_finds_nothing_only_if_every_master_says_so() {
    let mut fixture = start().await;
    let mut client = Client::connect(&fixture, VERSION).await;
    let index = [("indexLastUpdateTimestamp", "1"), ("indexLastUpdatePhyoffset", "2")];

    for (other, expected) in [
        (SUCCESS, SUCCESS),
        (ResponseCode::QUERY_NOT_FOUND, ResponseCode::QUERY_NOT_FOUND),
        (UNAVAILABLE, UNAVAILABLE),
    ] {
        client.send(Code::QUERY_MESSAGE, &Fields(&[("topic", "T")]), "").await;
        fixture.one.expect(Code::QUERY_MESSAGE).await.respond_with(ResponseCode::QUERY_NOT_FOUND);
        let second = fixture.two.expect(Code::QUERY_MESSAGE).await;
        if other == SUCCESS {
            second.succeed(&index, b"record")
        } else {
            second.respond_with(other)
        }

        let response = client.next().await;
        assert_eq!((response.code, response.body == "record"), (expected.0, other == SUCCESS));
    }
}

#[tokio::test]
async fn one_way_request_arrives_although_the_client_closes_at_once() {
    let mut fixture = Fixture::start(&[]).await;
    let mut client = Client::connect(&fixture, VERSION).await;
    client.send(SEND, &Fields(&[("n", "a")]), "").await;
    let commit = client.head(Code::UPDATE_CONSUMER_OFFSET).oneway();
    client.write(&commit, &Fields(&[("bname", "a")]), "").await;

    // The master responds only when the proxy has seen the end of the connection.
    let introduction = fixture.one.expect(Code::RELAYED_FOR).await;
    client.socket.shutdown().await.unwrap();
    assert_eq!(with_timeout(client.socket.read(&mut [0])).await.unwrap(), 0);
    introduction.respond_with(SUCCESS);

    // The client may have repeated the send elsewhere.
    fixture.one.expect(Code::UPDATE_CONSUMER_OFFSET).await;
}

#[tokio::test]
async fn unsupported_client_gets_the_alternative_but_no_error_for_an_offset() {
    let mut fixture = start().await;
    let mut client = Client { language: "GO", ..Client::connect(&fixture, 317).await };

    client.send(Code::QUERY_CONSUMER_OFFSET, &NoFields, "").await;
    for code in [SEND, Code::HEART_BEAT, Code::PULL_MESSAGE] {
        let opaque = client.send(code, &NoFields, "").await;
        let response = client.next().await;
        assert_eq!((response.opaque, response.code), (opaque, ResponseCode::VERSION_NOT_SUPPORTED.0));
        assert!(response.remark.contains("connect to the name servers"), "{response:?}");
    }
    fixture.one.assert_no_request();
}

#[tokio::test]
async fn group_without_a_master_fails_its_requests_and_delays_no_other() {
    let mut fixture = start().await;
    let mut client = Client::connect(&fixture, VERSION).await;

    let held = client.send(SEND, &Fields(&[("n", "gone")]), "").await;
    client.send(SEND, &Fields(&[("n", "a")]), "").await;
    fixture.one.expect(SEND).await.respond_with(SUCCESS);

    let mut responses = [client.next().await, client.next().await];
    responses.sort_by_key(|response| response.opaque != held);
    assert_eq!(responses.each_ref().map(|response| response.code), [UNAVAILABLE.0, SUCCESS.0]);
    assert_eq!(responses[0].remark, "broker group gone is unavailable: the name servers list no master");
}

#[tokio::test]
async fn shutdown_completes_sends_and_ends_pulls() {
    let mut fixture = start().await;
    let mut client = Client::connect(&fixture, V4_9_8).await;
    client.send(Code::PULL_MESSAGE, &To("a", long_poll(7)), "").await;
    client.send(SEND, &Fields(&[("n", "a")]), "").await;
    fixture.one.expect(Code::PULL_MESSAGE).await;
    let send = fixture.one.expect(SEND).await;

    fixture.shutdown.trigger();
    assert_eq!(client.next().await.code, ResponseCode::PULL_NOT_FOUND.0);
    send.respond_with(SUCCESS);
    assert_eq!(client.next().await.code, SUCCESS.0);

    with_timeout(fixture.running).await.unwrap().unwrap();
}

/// Starts a proxy that knows the groups a and b.
async fn start() -> Fixture {
    let mut fixture = Fixture::start(&[]).await;
    fixture.set_response(Code::RELAYED_FOR, json!({}));
    fixture.set_masters(&[("a", &fixture.one), ("b", &fixture.two)]);

    let mut client = Client::connect(&fixture, VERSION).await;
    client.call(Code::GET_ROUTEINFO_BY_TOPIC, &Fields(&[("topic", "T")]), "").await;
    client.send(SEND, &Fields(&[("n", "b")]), "").await;
    fixture.two.expect(SEND).await;
    fixture
}

fn long_poll(offset: i64) -> PullMessage<'static> {
    PullMessage { sys_flag: PULL_SUSPEND, ..PullMessage::new("G", "T", 0, offset, 1) }
}

fn map(fields: &[(&str, &str)]) -> String {
    let entries = Vec::from_iter(fields.iter().map(|(name, value)| format!("{name:?}: {value:?}")));
    format!("{{{}}}", entries.join(", "))
}

impl<T: EncodeExt> EncodeExt for To<'_, T> {
    fn encode(&self, w: &mut frame::ExtWriter<'_>) {
        w.text("bname", self.0);
        self.1.encode(w);
    }
}

impl Client {
    async fn connect(fixture: &Fixture, version: i32) -> Client {
        let socket = TcpStream::connect(&fixture.remoting_addr).await.unwrap();
        socket.set_nodelay(true).unwrap();
        Client { socket, input: Vec::new(), language: "JAVA", version, opaque: 1_000 }
    }

    fn head(&mut self, code: Code) -> CommandHead<'static> {
        self.opaque += 1;
        let head = CommandHead::request(Serialization::Json, code.0, self.opaque);
        CommandHead { language: language_byte(self.language), version: self.version, ..head }
    }

    async fn write(&mut self, head: &CommandHead<'_>, fields: &impl EncodeExt, body: &str) {
        let mut bytes = Vec::new();
        frame::encode(&mut bytes, head, fields, body.as_bytes());
        self.socket.write_all(&bytes).await.unwrap();
    }

    /// Returns the request's opaque id.
    async fn send(&mut self, code: Code, fields: &impl EncodeExt, body: &str) -> i32 {
        let head = self.head(code);
        self.write(&head, fields, body).await;
        head.opaque
    }

    async fn call(&mut self, code: Code, fields: &impl EncodeExt, body: &str) -> Frame {
        self.send(code, fields, body).await;
        self.next().await
    }

    /// Returns the frames up to the response to a request.
    async fn until_response(&mut self, opaque: i32) -> Vec<Frame> {
        let mut frames = vec![self.next().await];
        while frames.last().unwrap().opaque != opaque {
            frames.push(self.next().await);
        }
        frames
    }

    async fn next(&mut self) -> Frame {
        loop {
            if let Some(frame) = self.take_frame() {
                return frame;
            }
            assert_ne!(with_timeout(self.socket.read_buf(&mut self.input)).await.unwrap(), 0);
        }
    }

    fn take_frame(&mut self) -> Option<Frame> {
        let Decoded::Frame(view, used) = frame::decode(&self.input) else { return None };
        let frame = Frame {
            code: view.header.code,
            opaque: view.header.opaque,
            remark: view.header.remark.unwrap_or_default().into_owned(),
            fields: format!("{:?}", view.header.ext),
            body: String::from_utf8_lossy(view.body).into_owned(),
        };
        self.input.drain(..used);
        Some(frame)
    }
}
