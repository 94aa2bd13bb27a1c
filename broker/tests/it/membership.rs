//! Tests a broker's registration with name servers: every change is registered immediately and without a restart.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use broker::Broker;
use broker::messaging::consumption::cascade;
use daemon::signals::Shutdown;
use protocol::bodies::register_broker::RegisterBrokerBody;
use protocol::bodies::topic_config::TopicConfig;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead, Decoded};
use protocol::json::JsonBody;
use protocol::requests::{NoFields, RegisterBrokerReply};
use remoting::handler::{Handler, HandlerService, Reply, Request};
use remoting::resolver::{self, Resolver};
use testkit::wait::asynchronous::within;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;

use crate::support::{Unflushed, message_fields, until, with_deadline};

/// A request that the mock name server received.
#[derive(Debug, PartialEq)]
enum Received {
    Registered { address: String, listeners: Option<String>, topics: BTreeMap<String, i32> },
    Unregistered(String),
}

/// A mock name server that records every request and responds with success.
struct NameServer {
    addr: String,
    received: mpsc::UnboundedReceiver<Received>,
    disconnect: watch::Sender<()>,
    /// When set, requests are recorded but get no response.
    hangs: Arc<AtomicBool>,
}

impl NameServer {
    async fn start() -> Self {
        Self::start_at("127.0.0.1:0").await
    }

    async fn start_at(addr: &str) -> Self {
        let listener = TcpListener::bind(addr).await.unwrap();
        let addr = listener.local_addr().unwrap().to_string();
        let (received_tx, received) = mpsc::unbounded_channel();
        let (disconnect, disconnected) = watch::channel(());
        let hangs = Arc::<AtomicBool>::default();
        let silent = hangs.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve_connection(
                    stream,
                    received_tx.clone(),
                    disconnected.clone(),
                    silent.clone(),
                ));
            }
        });
        Self { addr, received, disconnect, hangs }
    }

    async fn next(&mut self) -> Received {
        with_deadline("the name server hears of the broker", self.received.recv()).await.unwrap()
    }

    /// Returns the next registration, whatever its topics.
    async fn registered(&mut self) -> (String, Option<String>, BTreeMap<String, i32>) {
        match self.next().await {
            Received::Registered { address, listeners, topics } => (address, listeners, topics),
            other => panic!("{other:?}"),
        }
    }

    /// Returns the address in the next unregistration, skipping registrations.
    async fn unregistered(&mut self) -> String {
        loop {
            if let Received::Unregistered(address) = self.next().await {
                return address;
            }
        }
    }
}

async fn serve_connection(
    mut stream: TcpStream,
    received_tx: mpsc::UnboundedSender<Received>,
    mut disconnected: watch::Receiver<()>,
    hangs: Arc<AtomicBool>,
) {
    disconnected.mark_unchanged();
    let mut bytes = Vec::new();
    loop {
        let read = tokio::select! {
            read = stream.read_buf(&mut bytes) => read,
            _ = disconnected.changed() => return,
        };
        if !matches!(read, Ok(1..)) {
            return;
        }
        while let Decoded::Frame(request, used) = frame::decode(&bytes) {
            if request.code() == RequestCode::SYNC_KV_CONFIG {
                // Like Apache's name server. It must never get the entries.
                assert!(request.body.is_empty());
                let mut response = Vec::new();
                let head =
                    CommandHead::response(&request.header, ResponseCode::REQUEST_CODE_NOT_SUPPORTED.0, None);
                frame::encode(&mut response, &head, &NoFields, b"");
                bytes.drain(..used);
                let _ = stream.write_all(&response).await;
                continue;
            }

            let field = |name: &str| request.header.ext.get(name).map(|value| value.into_owned());
            let address = field("brokerAddr").unwrap();
            let received = match RequestCode(request.header.code) {
                RequestCode::REGISTER_BROKER => {
                    assert_eq!(
                        field("enableActingMaster").as_deref(),
                        Some("false"),
                        "else a slave's topics do not count"
                    );
                    let body = RegisterBrokerBody::decode(request.body).unwrap();
                    let topics = body.topic_config_serialize_wrapper.topic_config_table;
                    let perms = topics.into_iter().map(|(name, topic)| (name, topic.perm));
                    Received::Registered {
                        address,
                        listeners: field("gantryListeners"),
                        topics: perms.collect(),
                    }
                }
                RequestCode::UNREGISTER_BROKER => Received::Unregistered(address),
                other => panic!("{other:?}"),
            };
            let mut response = Vec::new();
            let head = CommandHead::response(&request.header, ResponseCode::SUCCESS.0, None);
            frame::encode(&mut response, &head, &NoFields, b"");
            bytes.drain(..used);
            received_tx.send(received).unwrap();
            if hangs.load(Relaxed) {
                continue;
            }
            if stream.write_all(&response).await.is_err() {
                return;
            }
        }
    }
}

/// A broker whose only background task is name server registration.
struct Member {
    broker: Arc<Broker>,
    address: String,
    shutdown: Shutdown,
    registered: watch::Receiver<bool>,
    task: JoinHandle<()>,
    rest: Unflushed,
    _dir: tempfile::TempDir,
}

impl Member {
    async fn start(settings: &[(&str, &str)]) -> Self {
        Self::start_lingering(settings, Duration::ZERO).await
    }

    async fn start_lingering(settings: &[(&str, &str)], linger: Duration) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let rest = Unflushed::start(dir.path(), settings).await;
        let (shutdown, (registered, is_registered)) = (Shutdown::new(), watch::channel(false));
        let run = broker::cluster::name_servers::run_lingering;
        let task =
            tokio::spawn(run(rest.broker.name_server_context.clone(), registered, shutdown.clone(), linger));
        let (broker, address) = (rest.broker.clone(), rest.addr.to_string());
        Self { broker, address, shutdown, registered: is_registered, task, rest, _dir: dir }
    }

    fn set(&self, key: &str, value: &str) {
        self.broker.change_settings(&[(key.to_owned(), value.to_owned())]).unwrap();
    }

    async fn stop(self) {
        self.shutdown.trigger();
        with_deadline("it leaves", self.task).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn name_servers_come_and_go_without_a_restart() {
    let (mut one, mut two) = (NameServer::start().await, NameServer::start().await);
    let member = Member::start(&[("namesrvAddr", &one.addr)]).await;
    let (address, listeners, topics) = one.registered().await;
    assert_eq!((address, listeners), (member.address.clone(), None));
    assert_eq!(topics["TBW102"], 7, "as it is");
    until("it counts as registered", || *member.registered.borrow()).await;

    member.set("namesrvAddr", &format!("{};{}", one.addr, two.addr));
    assert_eq!(two.registered().await.0, member.address);
    one.registered().await;
    until("both know it", || member.broker.registrations.name_servers().len() == 2).await;

    member.set("namesrvAddr", &two.addr);
    assert_eq!(one.unregistered().await, member.address);
    two.registered().await;
    assert_eq!(member.broker.registrations.name_servers(), [two.addr.clone()]);

    member.set("namesrvAddr", &format!("{};{}", one.addr, two.addr));
    one.registered().await;
    let address = member.address.clone();
    member.stop().await;
    assert_eq!(one.unregistered().await, address);
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_name_server_keeps_getting_updates_while_it_lingers() {
    let (mut old, mut new) = (NameServer::start().await, NameServer::start().await);
    let hour = Duration::from_secs(3_600);
    let member = Member::start_lingering(&[("namesrvAddr", &old.addr)], hour).await;
    old.registered().await;
    member.set("namesrvAddr", &new.addr);
    old.registered().await;
    new.registered().await;
    until("it counts no more", || member.broker.registrations.name_servers() == [new.addr.clone()]).await;
    member.set("brokerPermission", "4");
    assert_eq!((old.registered().await.2["TBW102"], new.registered().await.2["TBW102"]), (4, 4));

    // A removed name server that disconnects is not reconnected until it is listed again.
    old.disconnect.send_replace(());
    member.set("brokerPermission", "6");
    new.registered().await;
    member.set("namesrvAddr", &format!("{};{}", new.addr, old.addr));
    assert_eq!(old.registered().await.2["TBW102"], 7);
    until("it counts again", || member.broker.registrations.name_servers().len() == 2).await;
    let address = member.address.clone();
    member.set("namesrvAddr", &new.addr);
    member.stop().await;
    assert_eq!(old.unregistered().await, address, "at the latest when the broker stops");
}

#[tokio::test(flavor = "multi_thread")]
async fn address_and_permission_changes_are_registered_without_a_route_gap() {
    let mut name_server = NameServer::start().await;
    let member = Member::start(&[
        ("namesrvAddr", &name_server.addr),
        ("brokerPermission", "0"),
        ("listeners", "internal=10.0.0.1:10911"),
    ])
    .await;
    let inside = "10.0.0.1:10911".to_owned();
    let (address, listeners, topics) = name_server.registered().await;
    assert_eq!((&address, listeners, topics.len()), (&inside, None, 0), "in no route");

    member.set("brokerPermission", "6");
    assert_eq!(name_server.registered().await.2["TBW102"], 7);
    member.set("brokerPermission", "4");
    assert_eq!(name_server.registered().await.2["TBW102"], 4);
    member.broker.put_topic(TopicConfig { topic_name: "T".to_owned(), ..TopicConfig::default() }).unwrap();
    assert_eq!(name_server.registered().await.2["T"], 4, "new topics too");

    member.set("listeners", "internal=10.0.0.1:10911,external=mq.example.com:20911");
    let (address, listeners, _) = name_server.registered().await;
    assert_eq!((address, listeners.as_deref()), (inside.clone(), Some("external=mq.example.com:20911")));
    member.set("listeners", "internal=10.0.0.2:10911");
    let (address, listeners, _) = name_server.registered().await;
    assert_eq!((address.as_str(), listeners), ("10.0.0.2:10911", None));
    assert_eq!(name_server.next().await, Received::Unregistered(inside), "only when the new one is there");
    member.stop().await;
    assert_eq!(name_server.next().await, Received::Unregistered("10.0.0.2:10911".to_owned()));
}

#[tokio::test(flavor = "multi_thread")]
async fn late_or_restarted_name_server_is_registered_soon_and_blocks_no_others() {
    let mut name_server = NameServer::start().await;
    let late = testkit::ports::reserve().to_string();
    let servers = format!("no-such-name.invalid:9876;{late};{}", name_server.addr);
    let member = Member::start(&[("namesrvAddr", &servers)]).await;
    name_server.registered().await;
    name_server.disconnect.send_replace(());
    name_server.registered().await;

    let listener = TcpListener::bind(&late).await.unwrap();
    let (stream, _) =
        with_deadline("it comes, long before the next period", listener.accept()).await.unwrap();
    let (received_tx, mut received) = mpsc::unbounded_channel();
    let (_kick, disconnected) = watch::channel(());
    tokio::spawn(serve_connection(stream, received_tx, disconnected, Arc::default()));
    assert!(matches!(
        with_deadline("it gets a registration", received.recv()).await,
        Some(Received::Registered { .. })
    ));
    until("the two that are there know it", || member.broker.registrations.name_servers().len() == 2).await;
    member.stop().await;
}

/// Two name servers on one port, and a name that resolves to either.
struct Moving {
    name: String,
    old: NameServer,
    new: NameServer,
}

impl Moving {
    const OLD: [u8; 4] = [127, 0, 0, 1];
    const NEW: [u8; 4] = [127, 0, 0, 2];
    const CLOSED: [u8; 4] = [127, 0, 0, 3];

    async fn start() -> Moving {
        let port = testkit::ports::reserve().port();
        let old = NameServer::start_at(&format!("127.0.0.1:{port}")).await;
        let new = NameServer::start_at(&format!("127.0.0.2:{port}")).await;
        let moving = Moving { name: format!("names.test:{port}"), old, new };
        moving.resolve_to(Some(Moving::OLD)).await;
        moving
    }

    /// Returns after two lookups have had this result.
    async fn resolve_to(&self, ip: Option<[u8; 4]>) {
        Resolver::shared().set_lookup(move |_| Ok(Vec::from_iter(ip.map(IpAddr::from))));
        let endpoint = resolver::watch(&self.name);
        for _ in 0..3 {
            tokio::join!(biased; endpoint.looked_up(), async { endpoint.refresh() });
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn stale_or_missing_dns_answer_does_not_end_a_working_registration() {
    let mut names = Moving::start().await;
    let member = Member::start_lingering(&[("namesrvAddr", &names.name)], Duration::from_secs(3600)).await;
    until("it counts as registered", || *member.registered.borrow()).await;

    for (round, answer) in [Some(Moving::CLOSED), None, Some(Moving::NEW)].into_iter().enumerate() {
        names.resolve_to(answer).await;
        assert_eq!(member.broker.registrations.name_servers(), [names.name.clone()], "{answer:?}");

        let name = format!("T{round}");
        member.broker.put_topic(topic(&name)).unwrap();
        while !names.old.registered().await.2.contains_key(&name) {}
    }

    names.new.registered().await;
    member.stop().await;
    assert_eq!(names.old.unregistered().await, names.new.unregistered().await);
}

#[tokio::test(flavor = "multi_thread")]
async fn broker_reconnects_without_dns_and_follows_a_name_that_has_moved() {
    let mut names = Moving::start().await;
    let member = Member::start(&[("namesrvAddr", &names.name)]).await;
    names.old.registered().await;

    names.resolve_to(None).await;
    while names.old.received.try_recv().is_ok() {}
    names.old.disconnect.send_replace(());
    names.old.registered().await;

    names.resolve_to(Some(Moving::NEW)).await;
    names.new.registered().await;
    assert_eq!(names.old.unregistered().await, member.address);
    assert_eq!(member.broker.registrations.name_servers(), [names.name.clone()]);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn topic_change_is_acknowledged_after_name_servers_know_it() {
    let mut name_server = NameServer::start().await;
    let member = Member::start(&[("namesrvAddr", &name_server.addr)]).await;
    until("it is known", || !member.broker.registrations.name_servers().is_empty()).await;
    let mut wire = member.rest.connect().await;
    let mut is_registered_topic = |topic: &str| {
        let mut last = None;
        while let Ok(Received::Registered { topics, .. }) = name_server.received.try_recv() {
            last = Some(topics);
        }
        last.unwrap_or_default().contains_key(topic)
    };
    for n in 0..5 {
        let (created, sent) = (format!("Made{n}"), format!("Sent{n}"));
        assert_eq!(wire.create_topic(&created, "1", "6").await.code, ResponseCode::SUCCESS);
        assert!(is_registered_topic(&created), "{created}");
        let response = wire.put(&sent, "x", "").await;
        assert_eq!((response.code, response.field("queueOffset")), (ResponseCode::SUCCESS, "0"));
        assert!(is_registered_topic(&sent), "{sent}");
        wire.call(RequestCode::DELETE_TOPIC_IN_BROKER, &[("topic", &created)], b"").await;
        assert!(!is_registered_topic(&created), "{created}, deleted");
    }
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hanging_name_server_briefly_delays_only_the_topic_creation() {
    let name_server = NameServer::start().await;
    let member = Member::start(&[("namesrvAddr", &name_server.addr)]).await;
    until("it is known", || !member.broker.registrations.name_servers().is_empty()).await;
    let mut wire = member.rest.connect().await;
    wire.create_topic("Old", "1", "6").await;
    name_server.hangs.store(true, Relaxed);
    let send = RequestCode::SEND_MESSAGE_V2;
    let first = wire.send(send, &message_fields("New", "0", ""), b"x").await;
    let others = ["New", "Old"].map(|topic| message_fields(topic, "0", ""));
    for fields in others {
        let response = wire.call(send, &fields, b"x").await;
        assert_eq!(response.code, ResponseCode::SUCCESS, "it does not wait: {response:?}");
    }
    let response = wire.response().await;
    assert_eq!((response.opaque, response.code), (first, ResponseCode::SUCCESS));
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_external_name_server_gets_one_listeners_address_and_a_permission_of_its_own() {
    let (mut own, mut external) = (NameServer::start().await, NameServer::start().await);
    let settings = [("externalNamesrvAddr", external.addr.as_str()), ("externalListener", "out")];
    let member = Member::start_lingering(&settings, Duration::from_secs(3_600)).await;
    member.set("listeners", "out=mq:1");
    let (address, listeners, topics) = external.registered().await;
    assert_eq!((address.as_str(), listeners, topics["TBW102"]), ("mq:1", None, 4));
    until("it knows the broker", || member.broker.registrations.name_servers().len() == 1).await;
    assert!(!*member.registered.borrow(), "only the cluster's own name servers make it ready");
    member.set("namesrvAddr", &own.addr);
    assert_eq!(own.registered().await.2["TBW102"], 7);

    for (key, value, wanted) in [("externalPermission", "6", 7), ("brokerPermission", "4", 4)] {
        member.set(key, value);
        with_deadline("the route changes", async {
            while external.registered().await.2["TBW102"] != wanted {}
        })
        .await;
    }
    member.set("listeners", "out=mq:2");
    assert_eq!(external.unregistered().await, "mq:1");
    assert_eq!(external.registered().await.0, "mq:2", "RocketMQ 4 has dropped both");
    member.set("externalNamesrvAddr", "");
    assert_eq!(external.unregistered().await, "mq:2");
    member.stop().await;
}

/// Remembers the topics and the deletions of each registration.
struct Recorder {
    received: mpsc::UnboundedSender<(Vec<String>, Vec<String>)>,
    understands_parts: bool,
    knows: AtomicBool,
    is_complete: AtomicBool,
}

impl Handler for Recorder {
    fn handle(&self, _: &remoting::Peer, request: &Request<'_>, reply: &mut Reply) {
        let Ok(body) = RegisterBrokerBody::decode(request.body) else { return };
        let was_registered = self.understands_parts.then(|| self.knows.swap(true, Relaxed));
        let is_complete = self.understands_parts.then(|| self.is_complete.load(Relaxed));
        reply.set_ext(RegisterBrokerReply {
            ha_server_addr: None,
            master_addr: None,
            was_registered,
            is_complete,
        });
        let topics = body.topic_config_serialize_wrapper.topic_config_table.into_keys().collect();
        let _ = self.received.send((topics, body.gantry_part.unwrap_or_default().deleted));
    }
}

type Registrations = mpsc::UnboundedReceiver<(Vec<String>, Vec<String>)>;

/// Starts a member that has no name server yet, and a name server for it.
async fn recorded(
    understands_parts: bool,
    period: Duration,
) -> (Member, String, Arc<Recorder>, Registrations) {
    let member = Member::start(&[("registerNameServerPeriod", &period.as_millis().to_string())]).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap().to_string();
    let (received, registrations) = mpsc::unbounded_channel();
    let recorder = Arc::new(Recorder {
        received,
        understands_parts,
        knows: AtomicBool::new(false),
        is_complete: AtomicBool::new(true),
    });
    let (service, stop) = (Arc::new(HandlerService(recorder.clone())), member.rest.stop.subscribe());
    tokio::spawn(remoting::serve(listener, service, remoting::Limits::default(), Arc::default(), stop));
    (member, addr, recorder, registrations)
}

fn topic(name: &str) -> TopicConfig {
    TopicConfig { topic_name: name.to_owned(), ..TopicConfig::default() }
}

/// Returns the next registration that names a topic.
async fn next(registrations: &mut Registrations) -> (Vec<String>, Vec<String>) {
    // Large registrations are slow in a debug build. The limit stays below the 60 s of the periodic registration.
    let limit = Duration::from_secs(50);
    loop {
        let (topics, deleted) = within("a registration", limit, registrations.recv()).await.unwrap();
        if topics.len() + deleted.len() > 0 {
            return (topics, deleted);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_changes_are_registered_until_the_name_server_forgets_or_every_topic_is_concerned() {
    let (member, addr, recorder, mut received) = recorded(true, Duration::from_secs(60)).await;
    member.set("namesrvAddr", &addr);
    let all = next(&mut received).await.0.len();
    member.broker.put_topic(topic("A")).unwrap();
    assert_eq!(next(&mut received).await, (vec!["A".to_owned()], vec![]));
    cascade::delete_topic(&member.broker.consumption_context, "A").unwrap();
    assert_eq!(next(&mut received).await, (vec![], vec!["A".to_owned()]));
    member.set("brokerPermission", "4");
    assert_eq!(next(&mut received).await.0.len(), all);
    recorder.knows.store(false, Relaxed);
    member.broker.put_topic(topic("B")).unwrap();
    while next(&mut received).await.0.len() != all + 1 {}
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_periodic_registration_lists_the_topics_only_for_a_name_server_that_may_lack_some() {
    const PERIOD: Duration = Duration::from_secs(10);

    let lists_all_again = async |is_complete| {
        let (member, addr, recorder, mut received) = recorded(true, PERIOD).await;
        recorder.is_complete.store(is_complete, Relaxed);
        member.set("namesrvAddr", &addr);
        let all = next(&mut received).await.0.len();

        // A whole period has ended by then, wherever the first registration fell in it.
        tokio::time::sleep(PERIOD * 11 / 10).await;

        // A new topic is registered no earlier than what the period has started.
        let mut listed: Vec<Vec<String>> = Vec::new();
        member.broker.put_topic(topic("A")).unwrap();
        while !listed.iter().flatten().any(|name| name == "A") {
            listed.push(next(&mut received).await.0);
        }

        member.stop().await;
        listed.iter().any(|topics| topics.len() >= all)
    };

    assert_eq!(tokio::join!(lists_all_again(true), lists_all_again(false)), (false, true));
}

#[tokio::test(flavor = "multi_thread")]
async fn topics_that_exceed_a_frame_reach_any_name_server_and_are_not_sent_again_with_each_change() {
    let (member, addr, _, mut received) = recorded(false, Duration::from_secs(60)).await;
    let attributes = BTreeMap::from([("padding".to_owned(), "x".repeat(30_000))]);
    let large = |n| TopicConfig { attributes: attributes.clone(), ..topic(&format!("T{n}")) };
    member.broker.topics.put_all((0..570).map(large).collect(), 1).unwrap();
    member.set("namesrvAddr", &addr);
    let registered = [next(&mut received).await.0, next(&mut received).await.0].concat();
    assert_eq!(registered, Vec::from_iter(member.broker.topics.all().0.into_keys()));
    member.broker.put_topic(topic("A")).unwrap();
    assert_eq!(next(&mut received).await.0, ["A"]);
    member.stop().await;
}
