//! Tests that what brokers send grows no faster than their work. They count requests, entries and bytes; `gantry bench
//! growth` measures the costs at full size.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use broker::Broker;
use broker::log::role::TargetRole;
use broker::messaging::consumption::cascade;
use protocol::bodies::cluster_info::ClusterInfo;
use protocol::bodies::heartbeat::{ConsumerData, HeartbeatData};
use protocol::bodies::read_history::ReadHistory;
use protocol::bodies::route::BrokerData;
use protocol::bodies::subscriptions::{StartTime, Subscription, SubscriptionCursor, SubscriptionPage};
use protocol::bodies::topic_config::TopicConfig;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use remoting::handler::{Handler, HandlerService, Reply, Request};
use remoting::{Limits, Peer};
use tempfile::tempdir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use crate::support::member::{Member, SLAVE};
use crate::support::*;

const START: StartTime = StartTime::FIRST;

/// Forwards connections to a server, and records its responses.
struct Recorder {
    addr: SocketAddr,
    responses: Arc<Mutex<Vec<u8>>>,
}

impl Recorder {
    async fn start(server: SocketAddr) -> Recorder {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let recorder = Recorder { addr: listener.local_addr().unwrap(), responses: Arc::default() };

        let responses = recorder.responses.clone();
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(forward(client, server, responses.clone()));
            }
        });
        recorder
    }

    /// Returns the responses since the last call.
    fn take(&self) -> String {
        String::from_utf8_lossy(&std::mem::take(&mut *self.responses.lock().unwrap())).into_owned()
    }
}

async fn forward(client: TcpStream, server: SocketAddr, responses: Arc<Mutex<Vec<u8>>>) -> Option<()> {
    let (mut from_client, mut to_client) = client.into_split();
    let (mut from_server, mut to_server) = TcpStream::connect(server).await.ok()?.into_split();
    tokio::spawn(async move { tokio::io::copy(&mut from_client, &mut to_server).await });

    loop {
        let mut chunk = Vec::with_capacity(1 << 16);
        from_server.read_buf(&mut chunk).await.ok().filter(|bytes| *bytes > 0)?;
        responses.lock().unwrap().extend(&chunk);
        to_client.write_all(&chunk).await.ok()?;
    }
}

/// Serves until the returned sender is dropped.
async fn serve(handler: impl Handler + 'static) -> (SocketAddr, watch::Sender<bool>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap();
    let (stop, stopped) = watch::channel(false);
    let service = Arc::new(HandlerService(Arc::new(handler)));
    tokio::spawn(remoting::serve(listener, service, Limits::default(), Arc::default(), stopped));
    (addr, stop)
}

/// A name server that knows the master of one other broker group.
struct NameServer(SocketAddr);

impl Handler for NameServer {
    fn handle(&self, _: &Peer, _: &Request<'_>, reply: &mut Reply) {
        let broker_addrs = BTreeMap::from([(0, self.0.to_string())]);
        let other = BrokerData { cluster: "C".to_owned(), broker_addrs, ..BrokerData::default() };
        let broker_addr_table = BTreeMap::from([("other".to_owned(), other)]);
        reply.body = ClusterInfo { broker_addr_table, ..ClusterInfo::default() }.encode();
    }
}

/// A master that reads only the cursor of a request, as those of 0.3 do. Each page has one of its keys.
struct UnfilteredMaster(Vec<&'static str>);

impl Handler for UnfilteredMaster {
    fn handle(&self, _: &Peer, request: &Request<'_>, reply: &mut Reply) {
        let after = serde_json::from_slice::<SubscriptionCursor>(request.body).unwrap().after as usize;
        let entry = |key: &&str| (key.to_string(), Subscription { start: Some(START), ..Default::default() });
        let page = SubscriptionPage {
            has_more: after + 1 < self.0.len(),
            next: SubscriptionCursor { process: 1, after: self.0.len().min(after + 1) as u64 },
            subscriptions: self.0.get(after).map(entry).into_iter().collect(),
            ..SubscriptionPage::default()
        };
        reply.body = page.encode();
    }
}

fn create_topic(broker: &Broker, name: &str) {
    broker.put_topic(TopicConfig { topic_name: name.to_owned(), ..TopicConfig::default() }).unwrap();
}

async fn wait_for_starts(master: &Member, topic: &str, groups: usize) {
    let started = || master.broker.offsets.subscriptions.started_groups(topic).len();
    until("the start times are there", || started() == groups).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn masters_copy_only_start_times_and_only_those_of_a_new_topic_again() {
    let dirs = [tempdir().unwrap(), tempdir().unwrap()];
    let other = Unflushed::start(dirs[0].path(), &[]).await;
    for topic in ["Kept", "Deleted", "Later"] {
        for group in ["G", "H"] {
            let subscriptions = &other.broker.offsets.subscriptions;
            subscriptions.start_at(group, topic, START, BTreeMap::new());
            subscriptions.edit_history(group, topic, ReadHistory::default(), |_| ());
        }
    }

    let recorder = Recorder::start(other.addr).await;
    let (names, _stop) = serve(NameServer(recorder.addr)).await;
    let master = Member::start(dirs[1].path(), &[("namesrvAddr", &names.to_string())]).await;
    for topic in ["Kept", "Deleted"] {
        create_topic(&master.broker, topic);
        wait_for_starts(&master, topic, 2).await;
    }
    let histories = recorder.take().matches("history").count();

    cascade::delete_topic(&master.broker.consumption_context, "Deleted").unwrap();
    for topic in ["Later", "Deleted"] {
        create_topic(&master.broker, topic);
        wait_for_starts(&master, topic, 2).await;
    }

    let responses = recorder.take();
    let copied = ["Kept@", "Deleted@", "Later@"].map(|topic| responses.matches(topic).count());
    assert_eq!((histories, copied), (0, [0, 2, 2]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_topic_gets_its_start_times_from_a_master_that_ignores_the_filter() {
    let dir = tempdir().unwrap();
    let (other, _stop) = serve(UnfilteredMaster(vec!["Later@G", "First@G", "Later@H", "First@H"])).await;
    let (names, _stop) = serve(NameServer(other)).await;
    let master = Member::start(dir.path(), &[("namesrvAddr", &names.to_string())]).await;

    for topic in ["First", "Later"] {
        create_topic(&master.broker, topic);
        wait_for_starts(&master, topic, 2).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slave_sends_its_commits_to_the_master_without_copying_the_offsets() {
    let dirs = [tempdir().unwrap(), tempdir().unwrap()];
    let master = Member::start(dirs[0].path(), &[]).await;
    create_topic(&master.broker, "T");
    for group in ["Ahead", "Behind", "Untouched"] {
        master.broker.offsets.set(group, "T", 0, 5);
    }

    let recorder = Recorder::start(master.addr).await;
    let slave = Member::start(dirs[1].path(), &SLAVE).await;
    slave.set_master(recorder.addr, master.ha);
    slave.wait_caught_up(&master).await;
    assert!(recorder.take().contains("T@Untouched"), "a slave that joins copies the offsets");

    slave.broker.commit_offset("Ahead", "T", 0, 7).unwrap();
    slave.broker.commit_offset("Behind", "T", 0, 3).unwrap();
    until("the commits are sent", || slave.link().local_offsets.is_empty()).await;

    let offsets = |member: &Member| ["Ahead", "Behind"].map(|group| member.broker.offsets.get(group, "T", 0));
    until("both have the later offsets", || [&master, &slave].map(offsets) == [[Some(7), Some(5)]; 2]).await;
    assert_eq!(recorder.take().matches("T@Untouched").count(), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_offset_that_a_slave_has_fetched_does_not_outlast_the_log_that_it_refers_to() {
    let dirs = [tempdir().unwrap(), tempdir().unwrap()];
    let master = Member::start(dirs[0].path(), &[]).await;
    create_topic(&master.broker, "T");
    let slave = Member::start(dirs[1].path(), &SLAVE).await;
    slave.set_master(master.addr, master.ha);
    slave.wait_caught_up(&master).await;

    create_topic(&master.broker, "Later");
    let end = master.broker.store.written();
    master.broker.offsets.set("G", "T", 0, 5);
    slave.broker.commit_offset("G", "T", 0, 3).unwrap();
    until("the commit is settled", || slave.link().local_offsets.is_empty()).await;
    assert!(slave.link().applied.is_current());

    // An unclean election continues the log from before the offset was fetched.
    slave.link().applied.on_log_continued(end - 1);
    assert!(!slave.link().applied.is_current());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_promoted_slave_logs_its_own_commits_but_nothing_that_it_has_replicated() {
    let dir = tempdir().unwrap();
    let member = Member::start(dir.path(), &[]).await;
    let broker = &member.broker;
    broker.metadata.enable(&broker.offsets);

    with_deadline("it is a slave", broker.switch(TargetRole::Slave { id: 1 })).await;
    broker::catalog::replay::put_offsets(broker, "T@Replicated", &[(0, 5)].into());
    broker.offsets.subscriptions.put("T@Replicated", Some(Subscription::default()));
    broker.commit_offset("Own", "T", 0, 0).unwrap();

    with_deadline("it is the master", broker.switch(TargetRole::Master)).await;
    broker.metadata.enable(&broker.offsets);
    let offsets = broker.offsets.take_changed().into_iter().map(|(key, _)| key);
    let subscriptions = broker.offsets.subscriptions.take_changed().into_iter().map(|(key, _)| key);
    let keys = BTreeSet::from_iter(offsets.chain(subscriptions).filter(|key| key.starts_with("T@")));
    assert_eq!(Vec::from_iter(keys), ["T@Own"]);
}

async fn join(broker: &Running, id: usize) -> Wire {
    let consumer = ConsumerData { group_name: "G".to_owned(), ..ConsumerData::default() };
    let heartbeat = HeartbeatData {
        client_id: format!("c{id}"),
        consumer_data_set: vec![consumer],
        ..Default::default()
    };

    let mut wire = broker.connect().await;
    assert_eq!(
        wire.call(RequestCode::HEART_BEAT, &[], &heartbeat.encode()).await.code,
        ResponseCode::SUCCESS
    );
    wire
}

/// Returns how many notifications a consumer has received since its last request.
async fn notifications(wire: &mut Wire) -> u128 {
    wire.send(RequestCode::GET_CONSUMER_LIST_BY_GROUP, &[("consumerGroup", "G")], b"").await;
    let mut count = 0;
    while let Incoming::Request(..) = wire.next().await.unwrap() {
        count += 1;
    }
    count
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn consumers_that_join_and_leave_together_share_their_notifications() {
    const CONSUMERS: usize = 200;
    let dir = tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut consumers = Vec::new();
    for id in 0..CONSUMERS {
        consumers.push(join(&broker, id).await);
    }

    let began = Instant::now();
    notifications(&mut consumers[0]).await;
    for (consumer, id) in consumers[1..=20].iter_mut().zip(CONSUMERS..) {
        *consumer = join(&broker, id).await;
    }

    // A group is notified once per millisecond and member.
    let count = notifications(&mut consumers[0]).await;
    let allowed = 2 + began.elapsed().as_millis() / (CONSUMERS as u128 - 20);
    assert!(count <= allowed, "{count} notifications of each consumer, and at most {allowed} are allowed");

    // The last change is never left out.
    let mut last = join(&broker, 2 * CONSUMERS).await;
    last.request(RequestCode::NOTIFY_CONSUMER_IDS_CHANGED).await;
}
