//! Tests live settings from a file and from the admin port, and the store identity checks.

use std::fs;
use std::path::Path;

use client::admin_status::{AdminStatus, Role, StoreState};
use protocol::codes::{RequestCode, ResponseCode};

use crate::support::managed::{ManagedBroker, write_live};
use crate::support::*;

const SLAVE: [(&str, &str); 1] = [("brokerId", "1")];

/// Disables the write grace period for senders with stale routes, in tests that do not cover it.
const NO_GRACE: (&str, &str) = ("writeGraceMillis", "0");

async fn ready(dir: &Path, text: &str) -> ManagedBroker {
    let broker = ManagedBroker::start(dir, &[NO_GRACE]).await;
    broker.write_live(text);
    broker.ready().await;
    broker
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn broker_without_live_settings_waits_and_reports_why() {
    let dir = tempfile::tempdir().unwrap();
    let broker = ManagedBroker::start(dir.path(), &[]).await;
    let status = broker.status_until("a reason", |status| status.reason.contains("is not there")).await;
    assert_eq!((status.ready, status.state, status.store_id), (false, StoreState::Recovering, None));
    assert_eq!(broker.probe("/startupz").await.0, 200);
    assert_eq!(broker.probe("/livez").await.0, 200);
    let (code, reason) = broker.probe("/readyz").await;
    assert!(
        code == 503 && reason.contains("waiting for live settings: ") && reason.contains("live.properties"),
        "{reason}"
    );
    assert!(!dir.path().join("store").exists(), "no store is created before the expected store id is known");
    // An invalid file is reported too.
    broker.write_live("slaveTimeout=0");
    let words = "waiting for live settings: slaveTimeout=0: allowed is 1 to";
    broker.status_until("the reason", |status| status.reason.starts_with(words)).await;
    assert_eq!(broker.push("slaveTimeout=9\nconfigRevision=4").await, (200, "{\"revision\":4}".to_owned()));
    let status = broker.ready().await;
    let store_id = status.store_id.clone().unwrap();
    let want = AdminStatus {
        archive: None,
        has_mqtt_journal: false,
        has_ordered_topics: Some(false),
        features: vec!["keep-unexpired".to_owned()],
        version: daemon::build::VERSION.to_owned(),
        role: Role::Master,
        broker_name: "b".to_owned(),
        broker_id: 0,
        epoch: None,
        promised_epoch: None,
        store_id: Some(store_id),
        state: StoreState::Ok,
        ready: true,
        reason: String::new(),
        log_begin: Some(0),
        log_end: Some(0),
        master_end: None,
        lag_bytes: None,
        lag_millis: None,
        in_sync: true,
        followers: Vec::new(),
        registered_at: Vec::new(),
        config_revision: 4,
        config_hash: status.config_hash.clone(),
        permission: 6,
        disk_used_percent: status.disk_used_percent,
        warnings: Vec::new(),
    };
    assert_eq!(status, want);
    assert_eq!(broker.probe("/readyz").await, (200, "ok".to_owned()));
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn permission_is_taken_and_given_while_the_broker_runs() {
    let dir = tempfile::tempdir().unwrap();
    let broker = ready(dir.path(), "configRevision=1").await;
    let mut wire = broker.connect().await;
    assert_eq!(wire.put("T", "one", "").await.code, ResponseCode::SUCCESS);
    let mut consumer = broker.connect().await;
    let waiting = consumer.send(RequestCode::PULL_MESSAGE, &pull_fields("T", "1", "*", "600000"), b"").await;
    for (permission, sends, pulls) in [("4", false, true), ("0", false, false), ("6", true, true)] {
        let revision = broker.status().await.config_revision + 1;
        let pushed = broker.push(&format!("brokerPermission={permission}\nconfigRevision={revision}")).await;
        assert_eq!(pushed.0, 200, "{}", pushed.1);
        let is_rejected = |response: &Response, what: &str| {
            response.code == ResponseCode::NO_PERMISSION
                && response.remark == format!("the broker[127.0.0.1] {what} message is forbidden")
        };
        let sent = wire.put("T", "two", "").await;
        let pulled = wire.pull("T", "0", "*", "0").await;
        assert_eq!(
            (sent.code == ResponseCode::SUCCESS, is_rejected(&sent, "sending")),
            (sends, !sends),
            "{sent:?}"
        );
        assert_eq!(
            (pulled.code == ResponseCode::SUCCESS, is_rejected(&pulled, "pulling")),
            (pulls, !pulls),
            "{pulled:?}"
        );
        assert_eq!(broker.status().await.permission.to_string(), permission);
    }
    let found = consumer.response().await;
    assert_eq!((found.opaque, found.messages()), (waiting, vec![(1, "two".to_owned())]));
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn master_becoming_read_only_accepts_sends_during_the_grace_period() {
    let dir = tempfile::tempdir().unwrap();
    let broker = ManagedBroker::start(dir.path(), &[]).await;
    broker.write_live("configRevision=1");
    broker.ready().await;
    let mut wire = broker.connect().await;
    assert_eq!(broker.push("brokerPermission=4\nconfigRevision=2").await.0, 200);
    assert_eq!(wire.put("T", "one", "").await.code, ResponseCode::SUCCESS);
    let status = broker.status().await;
    assert_eq!((status.config_revision, status.permission), (2, 6), "still writable during the grace period");
    assert_eq!(broker.push("brokerPermission=0\nconfigRevision=3").await.0, 200);
    assert_eq!(wire.put("T", "two", "").await.code, ResponseCode::NO_PERMISSION);
    assert_eq!(broker.status().await.permission, 0);
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn file_settings_apply_promptly_and_an_invalid_file_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let broker = ready(dir.path(), "brokerRole=ASYNC_MASTER\nconfigRevision=1").await;
    let mut wire = broker.connect().await;
    let before = broker.status().await;
    assert_eq!(wire.put("T", "one", "").await.code, ResponseCode::SUCCESS);
    let sync = "brokerRole=SYNC_MASTER\ninSyncReplicas=2\nslaveTimeout=1\nautoCreateTopicEnable=false\n";
    broker.write_live(&format!("{sync}configRevision=2"));
    let now = broker.status_until("revision 2", |status| status.config_revision == 2).await;
    assert_ne!(now.config_hash, before.config_hash);
    assert_eq!(wire.put("T", "two", "").await.code, ResponseCode::SERVICE_NOT_AVAILABLE);
    assert_eq!(wire.put("U", "one", "").await.code, ResponseCode::TOPIC_NOT_EXIST);
    broker.write_live("brokerRole=ASYNC_MASTER\ninSyncReplicas=9\nconfigRevision=3");
    let status = broker.status_until("a validation error", |status| !status.reason.is_empty()).await;
    assert_eq!(
        (status.ready, status.config_revision, status.reason.as_str()),
        (true, 2, "live settings rejected: inSyncReplicas=9: allowed is 1 to 5")
    );
    assert_eq!(
        wire.put("T", "three", "").await.code,
        ResponseCode::SERVICE_NOT_AVAILABLE,
        "the last valid settings stay in effect"
    );
    broker.write_live("brokerRole=ASYNC_MASTER\nconfigRevision=3");
    broker.status_until("revision 3", |status| status.config_revision == 3 && status.reason.is_empty()).await;
    assert_eq!(wire.put("T", "four", "").await.code, ResponseCode::SUCCESS);
    assert_eq!(
        wire.put("U", "one", "").await.code,
        ResponseCode::SUCCESS,
        "omitted settings return to their defaults"
    );
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_live_setting_can_be_changed_while_the_broker_runs() {
    let dir = tempfile::tempdir().unwrap();
    let broker = ready(dir.path(), "configRevision=1").await;
    let all = "autoCreateSubscriptionGroup=false autoCreateTopicEnable=false expectedSlaves=1 brokerIP1=10.9.8.7 brokerPermission=4 \
        otherBrokerGroups=g;h brokerRole=SYNC_MASTER diskMaxUsedSpaceRatio=50 diskSpaceCleanForciblyRatio=60 diskSpaceWarningLevelRatio=70 \
        fileReservedTime=9 flushDiskType=SYNC_FLUSH flushIntervalCommitLog=9 haCatchUpBytesPerSecond=65536 \
        haMaxTimeSlaveNotCatchup=900 inSyncReplicas=2 listeners=external=mq:1,internal=10.9.8.7:10911 logLevel=warn \
        namesrvAddr=127.0.0.1:1 slaveReadEnable=true slaveTimeout=9 syncFlushTimeout=9 \
        maxConsumerLagSeries=9 enableApacheMetrics=true";
    let all = all.split_whitespace().map(|pair| format!("{pair}\n")).collect::<String>();
    assert_eq!(broker.push(&format!("{all}configRevision=2")).await.0, 200);
    let mut wire = broker.connect().await;
    let shown = wire.call(RequestCode::GET_BROKER_CONFIG, &[], b"").await;
    let shown = String::from_utf8(shown.body).unwrap();
    for line in all.lines() {
        // Written as Java writes properties.
        assert!(shown.lines().any(|shown| shown == line), "{line} in {shown}");
    }
    let sent = wire.put("T", "one", "").await;
    assert_eq!(sent.remark, "the broker[10.9.8.7] sending message is forbidden");
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restart_with_an_older_file_does_not_go_back() {
    let dir = tempfile::tempdir().unwrap();
    let broker = ready(dir.path(), "brokerPermission=6\nconfigRevision=1").await;
    assert_eq!(broker.push("brokerPermission=4\nconfigRevision=5").await.0, 200);
    let late = broker.push("brokerPermission=6\nconfigRevision=4").await;
    assert_eq!(late, (200, "{\"revision\":5}".to_owned()), "it has newer ones");
    let (code, reason) = broker.push("brokerPermission=5\nconfigRevision=6").await;
    assert_eq!((code, reason.as_str()), (400, "brokerPermission=5: allowed is 6 or 4 or 0"));
    let (code, reason) = broker.push("listenPort=1200\nconfigRevision=6").await;
    assert!(
        code == 400 && reason.starts_with("listenPort=1200: cannot be changed while the broker runs"),
        "{reason}"
    );
    broker.stop().await;
    let broker = ManagedBroker::start(dir.path(), &[]).await;
    let status = broker.ready().await;
    assert_eq!((status.config_revision, status.permission), (5, 4));
    broker.stop().await;
    // Also works without the file, because the settings are persisted in the store.
    fs::remove_file(dir.path().join("live.properties")).unwrap();
    let broker = ManagedBroker::start(dir.path(), &[]).await;
    assert_eq!(broker.ready().await.config_revision, 5);
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn settings_that_cannot_be_persisted_apply_and_are_persisted_later() {
    let dir = tempfile::tempdir().unwrap();
    let broker = ready(dir.path(), "configRevision=1").await;
    let persisted = || fs::read_to_string(dir.path().join("store/live.properties")).unwrap();
    assert_eq!(persisted(), "configRevision=1");
    // A directory blocks the path of the temporary file.
    let blocking_dir = dir.path().join("store/live.tmp");
    fs::create_dir(&blocking_dir).unwrap();
    assert_eq!(broker.push("brokerPermission=4\nconfigRevision=5").await.0, 200);
    let status = broker.status().await;
    assert_eq!((status.config_revision, status.permission, persisted().as_str()), (5, 4, "configRevision=1"));
    fs::remove_dir(blocking_dir).unwrap();
    until("the settings are persisted", || persisted() == "brokerPermission=4\nconfigRevision=5").await;
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn empty_store_blocks_startup_while_another_store_id_is_expected() {
    let dir = tempfile::tempdir().unwrap();
    let store = dir.path().join("store");
    fs::create_dir(&store).unwrap();
    let broker = ManagedBroker::start(dir.path(), &[]).await;
    broker.write_live("expectedStoreId=gone\nconfigRevision=1");
    let status = broker.status_until("it is held", |status| status.state == StoreState::VolumeLost).await;
    assert_eq!((status.ready, status.store_id.as_deref(), status.log_end), (false, None, None));
    assert!(
        status.reason.starts_with("VolumeLost: ") && status.reason.contains("expected is gone"),
        "{status:?}"
    );
    let (code, reason) = broker.probe("/readyz").await;
    assert_eq!((code, &reason), (503, &status.reason));
    assert_eq!(broker.probe("/livez").await.0, 200);
    assert_eq!(fs::read_dir(&store).unwrap().count(), 0, "nothing was written");
    // Requests get no response until the store is open.
    let mut wire = broker.connect().await;
    let opaque = wire.send(RequestCode::GET_BROKER_CONFIG, &[], b"").await;
    assert_eq!(broker.push("configRevision=2").await.0, 200);
    let status = broker.ready().await;
    assert!(status.store_id.is_some(), "{status:?}");
    assert_eq!(wire.response().await.opaque, opaque);
    // Its own store id may be set as the expected one. Any other id is rejected while it runs.
    let own = status.store_id.unwrap();
    assert_eq!(broker.push(&format!("expectedStoreId={own}\nconfigRevision=3")).await.0, 200);
    let (code, reason) = broker.push("expectedStoreId=gone\nconfigRevision=4").await;
    assert!(code == 400 && reason.contains(&format!("this broker runs with store {own}")), "{reason}");
    broker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn store_of_another_member_blocks_startup_and_is_not_modified() {
    let (one, two) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let master = ready(one.path(), "configRevision=1").await;
    let of_master = master.status().await.store_id.unwrap();
    master.stop().await;
    // Swaps the volumes of two members. The live settings file is newer than the settings persisted in the store.
    let move_store = |from: &Path, to: &Path| fs::rename(from.join("store"), to.join("store")).unwrap();
    move_store(one.path(), two.path());
    let text = fs::read_to_string(two.path().join("store/live.properties")).unwrap();
    write_live(two.path(), "brokerRole=SLAVE\nconfigRevision=9");
    let slave = ManagedBroker::start(two.path(), &SLAVE).await;
    let is_blocked = |status: &AdminStatus| status.state == StoreState::StoreIdentityMismatch;
    let status = slave.status_until("it is held", is_blocked).await;
    assert_eq!(
        (status.ready, status.role, status.store_id.as_deref()),
        (false, Role::Slave, Some(&*of_master))
    );
    let words = "belongs to cluster DefaultCluster, group b (member 0); configured is cluster DefaultCluster, group b (member 1)";
    assert!(status.reason.contains(words), "{status:?}");
    assert_eq!(fs::read_to_string(two.path().join("store/live.properties")).unwrap(), text, "left alone");
    slave.stop().await;
    // Back, but another store of the same member is expected.
    move_store(two.path(), one.path());
    write_live(one.path(), "expectedStoreId=other\nconfigRevision=2");
    let master = ManagedBroker::start(one.path(), &[]).await;
    let status = master.status_until("it is held", is_blocked).await;
    assert!(status.reason.contains(&format!("this is store {of_master}, expected is other")), "{status:?}");
    // Once its own store id is the expected one, startup continues without a restart.
    master.write_live(&format!("expectedStoreId={of_master}\nconfigRevision=3"));
    assert_eq!(master.ready().await.store_id, Some(of_master));
    master.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_live_file_a_wrong_store_fails_startup() {
    let dir = tempfile::tempdir().unwrap();
    let broker = ready(dir.path(), "configRevision=1").await;
    broker.stop().await;
    let running = Running::start(&dir.path().join("store"), &[("brokerName", "other")]).await;
    let error = running.ended().await.unwrap_err().to_string();
    assert!(error.contains("belongs to cluster DefaultCluster, group b"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damaged_persisted_settings_are_replaced_by_those_of_the_file() {
    let dir = tempfile::tempdir().unwrap();
    ready(dir.path(), "configRevision=1").await.stop().await;
    let persisted = dir.path().join("store/live.properties");
    fs::write(&persisted, b"\xff\xfe").unwrap();
    let broker = ManagedBroker::start(dir.path(), &[]).await;
    assert_eq!(broker.ready().await.config_revision, 1);
    broker.stop().await;
    assert_eq!(fs::read_to_string(&persisted).unwrap(), "configRevision=1");
}
