//! Tests role changes of a running broker: clients stay connected, and no acknowledged write is lost.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use broker::cluster::name_servers;
use broker::log::role::TargetRole;
use daemon::signals::Shutdown;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::message;
use protocol::requests::{DecodeExt, RegisterBroker, RegisterBrokerReply};
use remoting::handler::{Handler, HandlerService, Reply, Request};
use remoting::{Limits, Peer};
use tokio::net::TcpListener;
use tokio::sync::watch;

use crate::support::member::Member;
use crate::support::mock_slave::MockSlave;
use crate::support::*;

/// Settings of both members: a write is acknowledged only when both have it.
const DOUBLE_WRITE: [(&str, &str); 3] =
    [("inSyncReplicas", "2"), ("slaveTimeout", "60000"), ("offsetReplicationInterval", "10")];
const PRODUCERS: usize = 4;
/// Number of messages acknowledged between two role changes.
const MESSAGES_PER_PHASE: usize = 200;

/// Starts a master and its slave.
async fn pair(dirs: &[tempfile::TempDir; 2]) -> [Member; 2] {
    let first =
        Member::start(dirs[0].path(), &[&DOUBLE_WRITE[..], &[("brokerRole", "SYNC_MASTER")]].concat()).await;
    let second = Member::start_slave(dirs[1].path(), &DOUBLE_WRITE, &first).await;
    second.wait_caught_up(&first).await;
    [first, second]
}

fn dirs() -> [tempfile::TempDir; 2] {
    [(); 2].map(|()| tempfile::tempdir().unwrap())
}

/// Swaps the roles. The old master starts replicating once it learns the new master's address.
async fn swap_roles(from: &Member, to: &Member) {
    with_deadline("the master has handed over", from.broker.switch(TargetRole::Idle { id: 1 })).await;
    with_deadline("the slave leads", to.broker.switch(TargetRole::Master)).await;
    with_deadline("the master follows", from.broker.switch(TargetRole::Slave { id: 1 })).await;
}

/// Swaps the roles and gives the old master the new master's address.
async fn hand_over(from: &Member, to: &Member) {
    swap_roles(from, to).await;
    from.set_master(to.addr, to.ha);
}

/// A mock name server for one group. Maps each broker id to its client and replication addresses.
#[derive(Default)]
struct NameServer(Mutex<BTreeMap<i64, (String, String)>>);

impl Handler for NameServer {
    fn handle(&self, _: &Peer, request: &Request<'_>, reply: &mut Reply) {
        let Ok(registration) = RegisterBroker::decode(&request.header.ext) else { return };
        let mut group = self.0.lock().unwrap();
        group.retain(|_, (address, _)| *address != registration.broker_addr);
        group.insert(
            registration.broker_id,
            (registration.broker_addr.into_owned(), registration.ha_server_addr.into_owned()),
        );
        if let Some((master, ha)) = group.get(&0).filter(|_| registration.broker_id != 0) {
            let (master_addr, ha_server_addr) = (Some(master.clone().into()), Some(ha.clone().into()));
            reply.set_ext(RegisterBrokerReply {
                ha_server_addr,
                master_addr,
                was_registered: None,
                is_complete: None,
            });
        }
    }
}

/// The bodies of all messages in queue 0 of a topic.
fn bodies(member: &Member, topic: &str) -> Vec<String> {
    let (store, mut entries) = (&member.broker.store, Vec::new());
    let queue = store.queue(topic, 0).unwrap();
    while (entries.len() as u64) < queue.next() {
        queue.entries(entries.len() as u64, 1000, true, &mut entries).unwrap();
    }
    let body = |entry: &store::Entry| {
        let bytes = store.read_record(entry.physical).unwrap();
        let message::Decoded::Record(record) = message::decode(&bytes, bytes.len()) else { panic!() };
        String::from_utf8(record.body.to_vec()).unwrap()
    };
    entries.iter().map(body).collect()
}

/// Sends to whichever member accepts messages, over the given connections, until `stop` is set. Returns the
/// acknowledged bodies.
async fn produce(
    number: usize,
    mut wires: [Wire; 2],
    stop: Arc<AtomicBool>,
    acknowledged: Arc<AtomicUsize>,
) -> Vec<String> {
    let (mut sent, mut to) = (Vec::new(), 0);
    while !stop.load(Ordering::Relaxed) {
        let body = format!("{number}-{}", sent.len());
        let response = wires[to].put("T", &body, "").await;
        match response.code {
            ResponseCode::SUCCESS => {
                sent.push(body);
                acknowledged.fetch_add(1, Ordering::Relaxed);
            }
            ResponseCode::SERVICE_NOT_AVAILABLE | ResponseCode::SYSTEM_BUSY => to = 1 - to,
            code => panic!("{code:?}: {}", response.remark),
        }
    }
    sent
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn role_swaps_under_load_keep_connections_and_acknowledged_messages() {
    let dirs = dirs();
    let members = pair(&dirs).await;
    let [first, second] = &members;
    let (stop, acknowledged) = (Arc::<AtomicBool>::default(), Arc::<AtomicUsize>::default());
    let mut producers = Vec::new();
    for number in 0..PRODUCERS {
        let wires = [first.connect().await, second.connect().await];
        producers.push(tokio::spawn(produce(number, wires, stop.clone(), acknowledged.clone())));
    }
    let mut reader = first.connect().await;
    let wait_for_more = async || {
        let enough = acknowledged.load(Ordering::Relaxed) + MESSAGES_PER_PHASE;
        with_deadline("messages are acknowledged", async {
            while acknowledged.load(Ordering::Relaxed) < enough {
                tokio::task::yield_now().await;
            }
        })
        .await;
    };
    wait_for_more().await;
    hand_over(first, second).await;
    wait_for_more().await;
    first.wait_caught_up(second).await;
    hand_over(second, first).await;
    wait_for_more().await;
    second.wait_caught_up(first).await;
    // A slave may reconnect while the roles change, but not afterwards. The test's clients cannot reconnect at all.
    let accepted = || members.each_ref().map(|member| member.stats.accepted.load(Ordering::Relaxed));
    let after_the_change = accepted();
    assert!(after_the_change.iter().all(|count| *count as usize <= PRODUCERS + 20), "{after_the_change:?}");
    wait_for_more().await;
    stop.store(true, Ordering::Relaxed);

    let mut sent = BTreeSet::new();
    for producer in producers {
        sent.extend(with_deadline("a producer ends", producer).await.unwrap());
    }
    second.wait_caught_up(first).await;
    for member in &members {
        let stored: BTreeSet<String> = bodies(member, "T").into_iter().collect();
        let lost: Vec<_> = sent.difference(&stored).collect();
        assert!(lost.is_empty(), "{} of {} are lost: {lost:?}", lost.len(), sent.len());
    }
    assert_eq!(reader.pull("T", "0", "*", "0").await.code, ResponseCode::SUCCESS);
    assert_eq!(accepted(), after_the_change, "the slave reconnected");
    let [first, second] = members;
    second.stop().await;
    first.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn topics_and_offsets_follow_the_current_master() {
    let dirs = dirs();
    let [first, second] = pair(&dirs).await;
    let (mut to_first, mut to_second) = (first.connect().await, second.connect().await);
    let commit =
        |offset| [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0"), ("commitOffset", offset)];
    let code = RequestCode::UPDATE_CONSUMER_OFFSET;
    assert_eq!(to_first.put("T", "one", "").await.code, ResponseCode::SUCCESS);
    assert_eq!(to_first.call(code, &commit("1"), b"").await.code, ResponseCode::SUCCESS);
    hand_over(&first, &second).await;
    assert_eq!(second.broker.offsets.get("G", "T", 0), Some(1), "the old master's last commit");

    assert_eq!(to_first.create_topic("New", "1", "6").await.code, ResponseCode::SYSTEM_ERROR, "a slave now");
    assert_eq!(to_second.create_topic("New", "1", "6").await.code, ResponseCode::SUCCESS);
    assert_eq!(to_second.call(code, &commit("2"), b"").await.code, ResponseCode::SUCCESS);
    assert_eq!(to_second.put("New", "two", "").await.code, ResponseCode::SUCCESS);
    first.wait_caught_up(&second).await;
    assert!(first.broker.topics.get("New").is_some());
    until("the offset came", || first.broker.offsets.get("G", "T", 0) == Some(2)).await;

    hand_over(&second, &first).await;
    assert_eq!(to_first.put("New", "three", "").await.code, ResponseCode::SUCCESS);
    second.wait_caught_up(&first).await;
    assert_eq!(bodies(&second, "New"), ["two", "three"]);
    second.stop().await;
    first.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn name_servers_learn_the_new_master_and_pass_it_to_the_old_one() {
    let (dirs, name_server) = (dirs(), Arc::<NameServer>::default());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (_stop, stopped) = watch::channel(false);
    let service = Arc::new(HandlerService(name_server.clone()));
    tokio::spawn(remoting::serve(listener, service, Limits::default(), Arc::default(), stopped));
    let members = pair(&dirs).await;
    let shutdown = Shutdown::new();
    let registering = members.each_ref().map(|member| {
        member.broker.change_settings(&[("namesrvAddr".to_owned(), address.clone())]).unwrap();
        let registered = watch::Sender::new(false);
        tokio::spawn(name_servers::run(
            member.broker.name_server_context.clone(),
            registered,
            shutdown.clone(),
        ))
    });
    let [first, second] = &members;
    let known =
        || name_server.0.lock().unwrap().iter().map(|(id, (at, _))| (*id, at.clone())).collect::<Vec<_>>();
    let group =
        |master: &Member, slave: &Member| vec![(0, master.addr.to_string()), (1, slave.addr.to_string())];
    until("both are known", || known() == group(first, second)).await;
    swap_roles(first, second).await;
    until("the new master is known", || known() == group(second, first)).await;
    assert_eq!(second.connect().await.put("T", "x", "").await.code, ResponseCode::SUCCESS, "with its copy");
    first.wait_caught_up(second).await;
    shutdown.trigger();
    for ended in registering {
        with_deadline("it leaves the name server", ended).await.unwrap();
    }
    let [first, second] = members;
    first.stop().await;
    second.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unreplicated_send_gets_a_retriable_error_when_the_master_steps_down() {
    let dir = tempfile::tempdir().unwrap();
    let settings =
        [&DOUBLE_WRITE[..], &[("brokerRole", "SYNC_MASTER"), ("drainTimeoutMillis", "20")]].concat();
    let master = Member::start(dir.path(), &settings).await;
    let mut slave = MockSlave::connect(master.ha, 0).await;
    slave.acknowledge(&master.broker, 0).await;
    let mut wire = master.connect().await;
    let sent = wire.send(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "0", ""), b"x").await;
    until("it is stored", || master.broker.store.written() > 0).await;
    with_deadline("it waits", master.broker.switch(TargetRole::Idle { id: 0 })).await;
    let response = wire.response().await;
    assert_eq!((response.opaque, response.code), (sent, ResponseCode::SERVICE_NOT_AVAILABLE));
    assert!(response.remark.contains("no longer the master"), "{}", response.remark);
    // With that code official clients of all versions try another broker.
    assert_eq!(wire.put("T", "y", "").await.code, ResponseCode::SERVICE_NOT_AVAILABLE);
    // The broker can become the master again, and the rejected sends do not affect later ones.
    with_deadline("it leads", master.broker.switch(TargetRole::Master)).await;
    let mut slave = MockSlave::connect(master.ha, 0).await;
    let waiting = wire.send(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "0", ""), b"z").await;
    until("it waits for the slave", || master.broker.waiting_for_slaves.load(Ordering::Relaxed) == 1).await;
    slave.receive(master.broker.store.written()).await;
    slave.report(slave.received).await;
    let response = wire.response().await;
    assert_eq!((response.opaque, response.code), (waiting, ResponseCode::SUCCESS));
    master.stop().await;
}
