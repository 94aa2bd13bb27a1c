//! Tests `GET_BROKER_CONFIG` and `UPDATE_BROKER_CONFIG` on a running broker.

use protocol::codes::{RequestCode, ResponseCode};

use crate::support::*;

async fn get_config(wire: &mut Wire) -> (String, String) {
    let response = wire.call(RequestCode::GET_BROKER_CONFIG, &[], b"").await;
    assert_eq!(response.code, ResponseCode::SUCCESS);
    (String::from_utf8(response.body.clone()).unwrap(), response.field("version").to_owned())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn current_settings_are_listed_in_sorted_order() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[("slaveTimeout", "1234")]).await;
    let mut wire = broker.connect().await;
    let (text, version) = get_config(&mut wire).await;
    let lines: Vec<&str> = text.lines().collect();
    assert!(lines.is_sorted() && lines.len() > 50, "{text}");
    for line in ["brokerName=b", "slaveTimeout=1234", "brokerRole=ASYNC_MASTER", "inSyncReplicas=1"] {
        assert!(lines.contains(&line), "{line} in {text}");
    }
    assert!(lines.contains(&format!("haListenPort={}", broker.ha.port()).as_str()), "the one it is: {text}");
    assert!(version.starts_with("{\"counter\":0,\"stateVersion\":0,\"timestamp\":"), "{version}");
    let changed = wire.set("# by hand\nslaveTimeout=20\nflushDiskType = SYNC_FLUSH\n").await;
    assert_eq!(changed.code, ResponseCode::SUCCESS);
    let (text, version) = get_config(&mut wire).await;
    assert!(text.contains("\nslaveTimeout=20\n") && text.contains("\nflushDiskType=SYNC_FLUSH\n"), "{text}");
    assert!(version.starts_with("{\"counter\":1,"), "{version}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_change_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Running::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    let before = get_config(&mut wire).await;
    for (settings, reason) in [
        ("slaveTimeout=20\nlistenPort=1234", "listenPort=1234: needs a restart"),
        ("slaveTimeout=20\nbrokerRole=SLAVE", "brokerRole=SLAVE: needs a restart"),
        ("slaveTimeout=20\nslaveTimeut=20", "unknown setting slaveTimeut, did you mean slaveTimeout?"),
        ("slaveTimeout=20\ninSyncReplicas=9", "inSyncReplicas=9: allowed is 1 to 5"),
        ("slaveTimeout", "line 1"),
    ] {
        let response = wire.set(settings).await;
        assert_eq!(response.code, ResponseCode::SYSTEM_ERROR, "{settings}");
        assert!(response.remark.contains(reason), "{} has {reason}", response.remark);
        assert_eq!(get_config(&mut wire).await, before, "{settings}");
    }
    assert_eq!(wire.set("").await.code, ResponseCode::SUCCESS, "an empty change succeeds");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn flush_mode_change_applies_from_the_next_send() {
    let dir = tempfile::tempdir().unwrap();
    let broker = Unflushed::start(dir.path(), &[]).await;
    let mut wire = broker.connect().await;
    assert_eq!(wire.put("T", "x", "").await.code, ResponseCode::SUCCESS);
    wire.set("flushDiskType=SYNC_FLUSH").await;
    let waiting = wire.send(RequestCode::SEND_MESSAGE_V2, &message_fields("T", "0", ""), b"y").await;
    until("it is stored", || broker.store.queue("T", 0).is_some_and(|q| q.next() == 2)).await;
    wire.assert_no_response().await;
    broker.store.flush_now();
    assert_eq!(wire.response().await.opaque, waiting);
}
