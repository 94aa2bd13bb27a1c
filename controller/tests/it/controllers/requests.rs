//! Tests of a single controller with requests from brokers, the operator and `mqadmin`.

use std::process::Command;

use protocol::bodies::controller_status::{ControllerCommand, ControllerStatus};
use protocol::bodies::failover::{AlterSyncStateSet, HandOver, Register};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use testkit::wait::DEADLINE;
use testkit::wait::asynchronous::until;

use crate::controllers::harness::{Broker, TOKEN, TestController, leader, registration};

async fn start_one() -> [TestController; 1] {
    let mut servers = [TestController::new()];
    servers[0].start();
    servers[0].initialize("first").await;
    leader(&servers).await;
    servers
}

#[tokio::test]
async fn a_failover_reaches_brokers_watchers_and_metrics_and_survives_a_restart() {
    let mut servers = start_one().await;
    let [master, mut slave] = Broker::pair(&servers).await;
    let mut status = servers[0].status().await;
    slave.heartbeat.master_lost = Some(1);
    slave.beat(&servers).await;
    drop(master);
    until("the slave is notified", async || {
        tokio::time::timeout(DEADLINE, slave.notified.notified()).await.unwrap();
        slave.beat(&servers).await.lease.then_some(())
    })
    .await;
    slave.heartbeat.writable = Some(2);
    slave.beat(&servers).await;
    let failover = until("the watcher is notified", async || {
        let (_, body) = servers[0].http(&format!("GET /admin/v1/groups?after={}", status.revision), "").await;
        status = serde_json::from_str::<ControllerStatus>(&body).unwrap();
        status.groups["a"].last_failover.clone().filter(|failover| failover.writable_ms.is_some())
    })
    .await;
    assert_eq!((failover.from, failover.to, failover.cause.as_str()), (Some(0), 1, "MasterEnded"));
    let metrics = servers[0].http("GET /metrics", "").await.1;
    assert!(metrics.contains("gantry_controller_group_epoch{group=\"a\"} 2"), "{metrics}");

    servers[0].kill();
    servers[0].start();
    assert_eq!(leader(&servers).await.1.groups["a"].last_failover, Some(failover));
}

#[tokio::test]
async fn elect_master_is_a_switchover_and_is_rejected_for_a_member_out_of_sync() {
    let servers = start_one().await;
    let [mut old, mut new] = Broker::pair(&servers).await;
    let fields = [("clusterName", "mq"), ("brokerName", "a"), ("brokerId", "2"), ("designateElect", "true")];
    let tool = until("the tool gets a response", async || {
        Some(servers[0].call(RequestCode::CONTROLLER_ELECT_MASTER, &fields, b"").await)
            .filter(|it| it.code == ResponseCode::SUCCESS)
    });
    let brokers = async {
        let to =
            until("the master gets the switchover request", async || old.beat(&servers).await.switchover)
                .await;
        let request = HandOver { from: old.heartbeat.from.clone(), epoch: 1, to };
        old.request(&servers, RequestCode::CONTROLLER_ELECT_MASTER, &request).await;
        new.heartbeat.writable = Some(2);
        new.beat(&servers).await.group
    };
    let (response, group) = tokio::join!(tool, brokers);
    assert_eq!((response.field("masterAddress").unwrap(), group.set), ("a-1:10911".into(), [0, 1].into()));

    let alone = AlterSyncStateSet {
        from: new.heartbeat.from.clone(),
        epoch: 2,
        version: group.version,
        set: [1].into(),
        level: vec![],
    };
    new.request(&servers, RequestCode::CONTROLLER_ALTER_SYNC_STATE_SET, &alone).await;
    let order = |from, to| servers[0].order(ControllerCommand::Switchover { group: "a".into(), from, to });
    assert_eq!(order(Some(0), None).await, Ok(()));
    assert_eq!(
        order(None, Some(0)).await.unwrap_err(),
        "member 0 of a is not in sync; name another one, or none"
    );
    let why =
        servers[0].order(ControllerCommand::ElectUnclean { group: "a".into(), member: 0 }).await.unwrap_err();
    assert!(why.starts_with("uncleanElection=Never"), "{why}");
}

#[tokio::test]
async fn tools_read_groups_and_remove_only_members_that_are_down() {
    let servers = start_one().await;
    let ([master, slave], server) = (Broker::pair(&servers).await, &servers[0]);
    let metadata = server.call(RequestCode::CONTROLLER_GET_METADATA_INFO, &[], b"").await;
    assert_eq!(metadata.field("controllerLeaderAddress").unwrap(), server.address());
    let info =
        async || server.call(RequestCode::CONTROLLER_GET_REPLICA_INFO, &[("brokerName", "a")], b"").await;
    assert!(info().await.body.starts_with(br#"{"syncStateSet":[1,2],"#));

    let clean = async |ids| {
        let fields = [("brokerName", "a"), ("brokerControllerIdsToClean", ids)];
        (server.call(RequestCode::CLEAN_BROKER_DATA, &fields, b"").await.code == ResponseCode::SUCCESS)
            .then_some(())
    };
    assert_eq!((clean("2").await, clean("").await), (None, None));
    drop(slave);
    until("the slave is forgotten", async || clean("2").await).await;
    let sets = server.call(RequestCode::CONTROLLER_GET_SYNC_STATE_DATA, &[], br#"["a","b"]"#).await.body;
    let expected = r#"{"replicasInfoTable":{"a":{"inSyncReplicas":[{"alive":true,"brokerAddress":"a-0:10911","brokerId":1,"brokerName":"a"}],"masterAddress":"a-0:10911","masterBrokerId":1,"masterEpoch":1,"notInSyncReplicas":[],"syncStateSetEpoch":"#;
    assert!(sets.starts_with(expected.as_bytes()), "{sets:?}");
    drop(master);
    until("the group is forgotten", async || clean("").await).await;
    assert_eq!(info().await.code, ResponseCode::CONTROLLER_BROKER_METADATA_NOT_EXIST);

    server.call(RequestCode::UPDATE_CONTROLLER_CONFIG, &[("token", TOKEN)], b"minInSyncReplicas=2").await;
    let config = server.call(RequestCode::GET_CONTROLLER_CONFIG, &[], b"").await.body;
    assert!(String::from_utf8_lossy(&config).contains("minInSyncReplicas=2\n"));
}

#[tokio::test]
async fn unauthorized_and_invalid_requests_are_rejected_with_a_reason() {
    let [server] = start_one().await;
    let other_cluster = Register { cluster: "other".into(), ..registration(0) };
    for (code, field, body, expected_remark) in [
        (1003, ("token", "wrong"), registration(0).encode(), "lacks the token"),
        (1009, ("token", ""), b"logLevel=debug".to_vec(), "lacks the token"),
        (19100, ("token", ""), vec![], "lacks the token"),
        (1003, ("token", TOKEN), other_cluster.encode(), "of cluster mq, not other"),
        (1003, ("token", TOKEN), registration(64).encode(), "brokerId=64"),
        (904, ("token", TOKEN), vec![b' '; 65_537], "allowed are 65536"),
        (904, ("token", TOKEN), b"{".to_vec(), "read the body"),
        (1009, ("token", TOKEN), b"listenPort=1".to_vec(), "not a live setting"),
        (1003, ("brokerName", "a"), vec![], "Java brokers"),
        (1012, ("brokerName", "a"), vec![], "Java brokers"),
        (10, ("topic", "t"), vec![], "not supported"),
    ] {
        let remark = server.call(RequestCode(code), &[field], &body).await.remark.unwrap_or_default();
        assert!(remark.contains(expected_remark), "{code}: {remark}");
    }
    assert_eq!(server.http_as("wrong", "POST /admin/v1/orders", "").await.0, 401);
    assert_eq!(server.http("POST /admin/v1/orders", "{}").await.0, 400);
    assert_eq!(server.http("GET /admin/v1/groups?after=x", "").await.0, 400);
}

#[tokio::test]
async fn incarnation_from_before_a_rebuild_is_rejected() {
    let mut servers = start_one().await;
    let old = Broker::register(&servers, 0).await;
    servers[0].lose_disk();
    servers[0].start();
    servers[0].initialize("second").await;
    Broker::register(&servers, 0).await;
    let response =
        servers[0].call(RequestCode::BROKER_HEARTBEAT, &[("token", TOKEN)], &old.heartbeat.encode()).await;
    assert_eq!(response.code, ResponseCode::CONTROLLER_BROKER_NEED_TO_BE_REGISTERED);
}

#[tokio::test]
async fn live_settings_never_go_back_to_an_older_revision() {
    let mut server = TestController::new();
    server.write_live("configRevision=1");
    server.start();
    let put = async |text| server.http("PUT /admin/v1/config", text).await;
    assert_eq!(put("configRevision=2\nreplicasPerGroup=5").await, (200, r#"{"revision":2}"#.into()));
    let error = "minInSyncReplicas=3: allowed is at most replicasPerGroup=2";
    assert_eq!(put("configRevision=3\nminInSyncReplicas=3").await, (400, error.into()));
    server.kill();
    server.start();
    let status = server.status().await;
    assert_eq!((status.config_revision, status.policy.replicas), (2, 5));
}

#[test]
fn binary_prints_its_startup_and_live_settings() {
    let mut controller = Command::new(env!("CARGO_BIN_EXE_gantry-controller"));
    let ended = controller.env_clear().args(["-p", "listenPort=7"]).output().unwrap();
    let printed = String::from_utf8_lossy(&ended.stdout);
    for line in ["controllerAddress=127.0.0.1:7", "electionTimeoutMillis=3000"] {
        assert!(printed.lines().any(|printed| printed == line), "{ended:?}");
    }
}

#[test]
fn binary_reports_an_invalid_setting() {
    let ended = Command::new(env!("CARGO_BIN_EXE_gantry-controller"))
        .args(["run", "--set", "listenPort=x"])
        .output()
        .unwrap();
    assert!(!ended.status.success() && String::from_utf8_lossy(&ended.stderr).contains("listenPort=x"));
}
