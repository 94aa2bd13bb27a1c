//! Tests of a single controller with requests from brokers, the operator and `mqadmin`.

use std::process::Command;

use protocol::bodies::controller_status::{ControllerStatus, Order};
use protocol::bodies::failover::{AlterSet, HandOver, Register};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use testkit::wait::DEADLINE;
use testkit::wait::asynchronous::until;

use crate::controllers::rig::{Broker, Seat, TOKEN, leader, registration};

async fn one() -> [Seat; 1] {
    let mut seats = [Seat::new()];
    seats[0].start();
    seats[0].initialize("first").await;
    leader(&seats).await;
    seats
}

#[tokio::test]
async fn a_failover_reaches_brokers_watchers_and_metrics_and_survives_a_restart() {
    let mut seats = one().await;
    let [master, mut slave] = Broker::pair(&seats).await;
    let mut status = seats[0].status().await;
    slave.says.master_lost = Some(1);
    slave.beat(&seats).await;
    drop(master);
    until("the slave is told", async || {
        tokio::time::timeout(DEADLINE, slave.notified.notified()).await.unwrap();
        slave.beat(&seats).await.lease.then_some(())
    })
    .await;
    slave.says.writable = Some(2);
    slave.beat(&seats).await;
    let failover = until("the watcher is told", async || {
        let (_, body) = seats[0].http(&format!("GET /admin/v1/groups?after={}", status.revision), "").await;
        status = serde_json::from_str::<ControllerStatus>(&body).unwrap();
        status.groups["a"].last_failover.clone().filter(|failover| failover.writable_ms.is_some())
    })
    .await;
    assert_eq!((failover.from, failover.to, failover.cause.as_str()), (Some(0), 1, "MasterEnded"));
    let metrics = seats[0].http("GET /metrics", "").await.1;
    assert!(metrics.contains("gantry_controller_group_epoch{group=\"a\"} 2"), "{metrics}");

    seats[0].kill();
    seats[0].start();
    assert_eq!(leader(&seats).await.1.groups["a"].last_failover, Some(failover));
}

#[tokio::test]
async fn elect_master_is_a_switchover_and_is_refused_for_a_member_out_of_sync() {
    let seats = one().await;
    let [mut old, mut new] = Broker::pair(&seats).await;
    let fields = [("clusterName", "mq"), ("brokerName", "a"), ("brokerId", "2"), ("designateElect", "true")];
    let tool = until("the tool is answered", async || {
        Some(seats[0].call(RequestCode::CONTROLLER_ELECT_MASTER, &fields, b"").await)
            .filter(|it| it.code == ResponseCode::SUCCESS)
    });
    let brokers = async {
        let to = until("the master is asked", async || old.beat(&seats).await.switchover).await;
        let request = HandOver { from: old.says.from.clone(), epoch: 1, to };
        old.ask(&seats, RequestCode::CONTROLLER_ELECT_MASTER, &request).await;
        new.says.writable = Some(2);
        new.beat(&seats).await.group
    };
    let (answer, group) = tokio::join!(tool, brokers);
    assert_eq!((answer.field("masterAddress").unwrap(), group.set), ("a-1:10911".into(), [0, 1].into()));

    let alone = AlterSet {
        from: new.says.from.clone(),
        epoch: 2,
        version: group.version,
        set: [1].into(),
        level: vec![],
    };
    new.ask(&seats, RequestCode::CONTROLLER_ALTER_SYNC_STATE_SET, &alone).await;
    let order = |from, to| seats[0].order(Order::Switchover { group: "a".into(), from, to });
    assert_eq!(order(Some(0), None).await, Ok(()));
    assert_eq!(
        order(None, Some(0)).await.unwrap_err(),
        "member 0 of a is not in sync; name another one, or none"
    );
    let why = seats[0].order(Order::ElectUnclean { group: "a".into(), member: 0 }).await.unwrap_err();
    assert!(why.starts_with("uncleanElection=Never"), "{why}");
}

#[tokio::test]
async fn tools_read_groups_and_forget_only_what_is_gone() {
    let seats = one().await;
    let ([master, slave], seat) = (Broker::pair(&seats).await, &seats[0]);
    let metadata = seat.call(RequestCode::CONTROLLER_GET_METADATA_INFO, &[], b"").await;
    assert_eq!(metadata.field("controllerLeaderAddress").unwrap(), seat.address());
    let info =
        async || seat.call(RequestCode::CONTROLLER_GET_REPLICA_INFO, &[("brokerName", "a")], b"").await;
    assert!(info().await.body.starts_with(br#"{"syncStateSet":[1,2],"#));

    let clean = async |ids| {
        let fields = [("brokerName", "a"), ("brokerControllerIdsToClean", ids)];
        (seat.call(RequestCode::CLEAN_BROKER_DATA, &fields, b"").await.code == ResponseCode::SUCCESS)
            .then_some(())
    };
    assert_eq!((clean("2").await, clean("").await), (None, None));
    drop(slave);
    until("the slave is forgotten", async || clean("2").await).await;
    let sets = seat.call(RequestCode::CONTROLLER_GET_SYNC_STATE_DATA, &[], br#"["a","b"]"#).await.body;
    let expected = r#"{"replicasInfoTable":{"a":{"inSyncReplicas":[{"alive":true,"brokerAddress":"a-0:10911","brokerId":1,"brokerName":"a"}],"masterAddress":"a-0:10911","masterBrokerId":1,"masterEpoch":1,"notInSyncReplicas":[],"syncStateSetEpoch":"#;
    assert!(sets.starts_with(expected.as_bytes()), "{sets:?}");
    drop(master);
    until("the group is forgotten", async || clean("").await).await;
    assert_eq!(info().await.code, ResponseCode::CONTROLLER_BROKER_METADATA_NOT_EXIST);

    seat.call(RequestCode::UPDATE_CONTROLLER_CONFIG, &[("token", TOKEN)], b"minInSyncReplicas=2").await;
    let config = seat.call(RequestCode::GET_CONTROLLER_CONFIG, &[], b"").await.body;
    assert!(String::from_utf8_lossy(&config).contains("minInSyncReplicas=2\n"));
}

#[tokio::test]
async fn strangers_and_bad_requests_are_refused_in_words() {
    let [seat] = one().await;
    let foreign = Register { cluster: "other".into(), ..registration(0) };
    for (code, field, body, words) in [
        (1003, ("token", "wrong"), registration(0).encode(), "lacks the token"),
        (1009, ("token", ""), b"logLevel=debug".to_vec(), "lacks the token"),
        (19100, ("token", ""), vec![], "lacks the token"),
        (1003, ("token", TOKEN), foreign.encode(), "of cluster mq, not other"),
        (1003, ("token", TOKEN), registration(64).encode(), "brokerId=64"),
        (904, ("token", TOKEN), b"{".to_vec(), "read the body"),
        (1009, ("token", TOKEN), b"listenPort=1".to_vec(), "no live setting"),
        (1003, ("brokerName", "a"), vec![], "Java brokers"),
        (1012, ("brokerName", "a"), vec![], "Java brokers"),
        (10, ("topic", "t"), vec![], "not supported"),
    ] {
        let remark = seat.call(RequestCode(code), &[field], &body).await.remark.unwrap_or_default();
        assert!(remark.contains(words), "{code}: {remark}");
    }
    assert_eq!(seat.http_as("wrong", "POST /admin/v1/orders", "").await.0, 401);
    assert_eq!(seat.http("POST /admin/v1/orders", "{}").await.0, 400);
    assert_eq!(seat.http("GET /admin/v1/groups?after=x", "").await.0, 400);
}

#[tokio::test]
async fn a_life_from_before_a_rebuild_is_not_taken_for_a_new_one() {
    let mut seats = one().await;
    let old = Broker::register(&seats, 0).await;
    seats[0].lose_disk();
    seats[0].start();
    seats[0].initialize("second").await;
    Broker::register(&seats, 0).await;
    let answer = seats[0].call(RequestCode::BROKER_HEARTBEAT, &[("token", TOKEN)], &old.says.encode()).await;
    assert_eq!(answer.code, ResponseCode::CONTROLLER_BROKER_NEED_TO_BE_REGISTERED);
}

#[tokio::test]
async fn live_settings_never_go_back_to_an_older_revision() {
    let mut seat = Seat::new();
    seat.write_live("configRevision=1");
    seat.start();
    let put = async |text| seat.http("PUT /admin/v1/config", text).await;
    assert_eq!(put("configRevision=2\nreplicasPerGroup=5").await, (200, r#"{"revision":2}"#.into()));
    let refusal = "minInSyncReplicas=3: allowed is at most replicasPerGroup=2";
    assert_eq!(put("configRevision=3\nminInSyncReplicas=3").await, (400, refusal.into()));
    seat.kill();
    seat.start();
    let status = seat.status().await;
    assert_eq!((status.config_revision, status.policy.replicas), (2, 5));
}

#[test]
fn the_program_names_a_setting_that_it_cannot_use() {
    let ended = Command::new(env!("CARGO_BIN_EXE_gantry-controller"))
        .args(["run", "--set", "listenPort=x"])
        .output()
        .unwrap();
    assert!(!ended.status.success() && String::from_utf8_lossy(&ended.stderr).contains("listenPort=x"));
}
