//! Tests a fixed master that has lost the end of its log, or all of it, while its slave has it.

use std::path::Path;
use std::process::Command;
use std::sync::{Arc, Mutex};

use protocol::codes::{RequestCode, ResponseCode};
use remoting::handler::{Handler, HandlerService, Reply, Request};
use serde_json::json;
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::sync::watch;

use crate::support::managed::{ManagedBroker, write_live};
use crate::support::member::Member;
use crate::support::*;

/// Small segments, so that the copy passes the end of one.
const SETTINGS: [(&str, &str); 3] =
    [("brokerClusterName", "C"), ("mappedFileSizeCommitLog", "2MiB"), ("maxMessageSize", "1MiB")];
/// Five such messages fill more than a segment, and one of them spans two responses of the slave.
const LARGE_BODY_BYTES: usize = 600_000;
const OTHER_BOOT: &str = r#"{"bootId":"another boot","safe":false,"doubtful":false}"#;

/// A name server that lists the slave once the test says so.
#[derive(Default)]
struct NameServer {
    slave: Mutex<Option<String>>,
}

impl Handler for NameServer {
    fn handle(&self, _: &remoting::Peer, request: &Request<'_>, reply: &mut Reply) {
        if request.code() == RequestCode::GET_BROKER_CLUSTER_INFO {
            let addresses =
                self.slave.lock().unwrap().as_ref().map_or(json!({}), |slave| json!({ "1": slave }));
            let group = json!({ "cluster": "C", "brokerName": "b", "brokerAddrs": addresses });
            reply.body = json!({ "brokerAddrTable": { "b": group } }).to_string().into_bytes();
        }
    }
}

/// A slave whose master has stopped.
struct Group {
    slave: Member,
    /// Holds the master's stores `early`, with one message, and `whole`.
    dir: TempDir,
    name_server: Arc<NameServer>,
    name_server_address: String,
    _stop: watch::Sender<bool>,
}

impl Group {
    async fn after_master_stopped() -> Group {
        let dir = tempfile::tempdir().unwrap();
        let whole = dir.path().join("whole");
        let master = Member::start(&whole, &SETTINGS).await;
        let mut wire = master.connect().await;
        wire.put("Deleted", "gone", "").await;
        wire.call(RequestCode::DELETE_TOPIC_IN_BROKER, &[("topic", "Deleted")], b"").await;
        wire.create_topic("Idle", "3", "6").await;

        let slave = Member::start_slave(&dir.path().join("slave"), &SETTINGS, &master).await;
        slave.wait_caught_up(&master).await;
        wire.put("T", "first", "").await;
        master.stop().await;
        assert!(
            Command::new("cp")
                .arg("-a")
                .arg(&whole)
                .arg(dir.path().join("early"))
                .status()
                .unwrap()
                .success()
        );

        let master = Member::start(&whole, &SETTINGS).await;
        slave.set_master(master.addr, master.ha);
        let mut wire = master.connect().await;
        for _ in 0..5 {
            assert_eq!(wire.put("T", &"x".repeat(LARGE_BODY_BYTES), "").await.code, ResponseCode::SUCCESS);
        }
        slave.wait_caught_up(&master).await;
        let commit = [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0"), ("commitOffset", "4")];
        wire.call(RequestCode::UPDATE_CONSUMER_OFFSET, &commit, b"").await;
        slave.wait_caught_up(&master).await;
        master.stop().await;

        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let name_server_address = listener.local_addr().unwrap().to_string();
        let name_server = Arc::<NameServer>::default();
        let service = Arc::new(HandlerService(name_server.clone()));
        let (stop, stopped) = watch::channel(false);
        tokio::spawn(remoting::serve(
            listener,
            service,
            remoting::Limits::default(),
            Arc::default(),
            stopped,
        ));
        Group { slave, dir, name_server, name_server_address, _stop: stop }
    }

    fn path(&self) -> &Path {
        self.dir.path()
    }

    /// Gives the next master the store with one message.
    fn lose_end(&self) {
        std::fs::rename(self.path().join("early"), self.path().join("store")).unwrap();
    }

    fn cut_power(&self) {
        self.lose_end();
        std::fs::write(self.path().join("store/doubt.json"), OTHER_BOOT).unwrap();
    }

    fn list_slave(&self) {
        *self.name_server.slave.lock().unwrap() = Some(self.slave.addr.to_string());
    }

    async fn start_master(&self, live: &str, settings: &[(&str, &str)]) -> ManagedBroker {
        write_live(
            self.path(),
            &format!("configRevision=1\nnamesrvAddr={}\n{live}", self.name_server_address),
        );
        ManagedBroker::start(self.path(), &[&SETTINGS, settings].concat()).await
    }

    async fn assert_waits_for_slave(&self, master: &ManagedBroker) {
        let is_decided = |reason: &str| reason.is_empty() || reason.contains("startWithoutRepair=true");
        let status = master.status_until("a decision", |status| is_decided(&status.reason)).await;
        assert!(!status.ready, "it serves without its slave's messages");
    }

    async fn assert_recovers(self, master: ManagedBroker) {
        master.ready().await;
        let mut wire = master.connect().await;
        assert_eq!(wire.put("T", "next", "").await.field("queueOffset"), "6");
        for offset in ["4", "5"] {
            assert_eq!(wire.pull("T", offset, "*", "0").await.messages()[0].1.len(), LARGE_BODY_BYTES);
        }

        let queue = [("consumerGroup", "G"), ("topic", "T"), ("queueId", "0")];
        assert_eq!(wire.call(RequestCode::QUERY_CONSUMER_OFFSET, &queue, b"").await.field("offset"), "4");
        for (topic, code) in [("Idle", ResponseCode::SUCCESS), ("Deleted", ResponseCode::TOPIC_NOT_EXIST)] {
            assert_eq!(wire.call(RequestCode::GET_TOPIC_CONFIG, &[("topic", topic)], b"").await.code, code);
        }

        // The slave asks the master for its replication address.
        self.slave.set_master(master.addr, master.addr);
        until("the slave has the new message", || self.slave.broker.store.queue("T", 0).unwrap().next() == 7)
            .await;
        master.stop().await;
        self.slave.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_a_power_cut_a_master_waits_for_its_slave_and_copies_the_rest() {
    let group = Group::after_master_stopped().await;
    group.cut_power();
    let master = group.start_master("", &[]).await;
    group.assert_waits_for_slave(&master).await;

    group.list_slave();
    group.assert_recovers(master).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_master_with_an_empty_store_waits_for_its_slave_and_copies_log_and_tables() {
    let group = Group::after_master_stopped().await;
    let master = group.start_master("expectedSlaves=1", &[]).await;
    group.assert_waits_for_slave(&master).await;

    group.list_slave();
    group.assert_recovers(master).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_master_that_knows_of_no_loss_copies_from_a_slave_that_responds() {
    let group = Group::after_master_stopped().await;
    group.lose_end();
    group.list_slave();
    let master = group.start_master("", &[]).await;
    group.assert_recovers(master).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_master_starts_without_its_slave_after_a_clean_stop_or_on_request() {
    let group = Group::after_master_stopped().await;
    group.cut_power();
    for settings in [&[("startWithoutRepair", "true")][..], &[]] {
        let master = group.start_master("expectedSlaves=1", settings).await;
        master.ready().await;
        assert_eq!(master.connect().await.pull("T", "0", "*", "0").await.messages().len(), 1);
        master.stop().await;
    }
    group.slave.stop().await;
}

fn archive_settings(dir: &Path) -> String {
    format!("archiveUrl={}\narchiveOwner=own", settings::archive_url::of_directory(&dir.join("archive")))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_a_power_cut_a_broker_with_an_archive_waits_for_no_slave_that_it_never_had() {
    let dir = tempfile::tempdir().unwrap();
    let store = dir.path().join("store");
    let member = Member::start(&store, &SETTINGS).await;
    // An archive makes a master log its changes, as a slave does.
    member.broker.metadata.enable(&member.broker.offsets);
    member.connect().await.create_topic("T", "1", "6").await;
    member.stop().await;
    std::fs::write(store.join("doubt.json"), OTHER_BOOT).unwrap();

    write_live(dir.path(), &format!("configRevision=1\n{}", archive_settings(dir.path())));
    let broker = ManagedBroker::start(dir.path(), &SETTINGS).await;
    broker.ready().await;
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_a_power_cut_a_master_with_an_archive_waits_for_the_slave_that_it_had() {
    let group = Group::after_master_stopped().await;
    group.cut_power();
    let released_name = include_str!("../../../tests/released/1.0.0-formats/slave-marker.txt").trim();
    assert!(group.path().join("store/config").join(released_name).exists());

    let master = group.start_master(&archive_settings(group.path()), &[]).await;
    master.status_until("the wait", |status| status.reason.contains("waiting for a slave")).await;

    master.stop().await;
    group.slave.stop().await;
}
