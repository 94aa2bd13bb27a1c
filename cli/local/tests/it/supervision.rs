//! Tests of the runner's start and stop order, restarts, timeouts and startup errors, with stub members.

use std::net::TcpListener;
use std::time::Duration;

use local::{Event, StartError};
use rustix::process::{Signal, kill_process};
use testkit::wait::DEADLINE;

use crate::fixture::{Fixture, NOT_READY, brokers, one_of_each, pid, wait_for_exit};

#[tokio::test]
async fn name_servers_start_first_and_stop_last() {
    let fixture = Fixture::new("");
    let cluster = fixture.launch_ready(&one_of_each()).await;
    let port = 9876 + fixture.options.port_offset;
    assert_eq!(cluster.name_server_address(), format!("127.0.0.1:{port}"));
    let pids = ["dev-namesrv-0", "dev-broker-0-0"].map(|member| cluster.pid(member).unwrap());
    cluster.stop().await;
    assert_eq!(
        fixture.event_log(),
        ["dev-namesrv-0 ready", "dev-broker-0-0 ready", "dev-broker-0-0 stopped", "dev-namesrv-0 stopped"]
    );
    pids.into_iter().for_each(wait_for_exit);
    assert!(fixture.dir.path().join("data/dev-broker-0-0/broker.properties").exists());
}

#[tokio::test]
async fn masters_stop_before_their_slaves() {
    let fixture = Fixture::new("");
    let cluster =
        fixture.launch_ready(&brokers("groups: 2, replicasPerGroup: 2, storage: { size: 1Gi }")).await;
    cluster.stop().await;
    let events = fixture.event_log();
    let stopped = |member: &str| events.iter().position(|line| *line == format!("{member} stopped")).unwrap();
    let masters = [stopped("dev-broker-0-0"), stopped("dev-broker-1-0")];
    let slaves = [stopped("dev-broker-0-1"), stopped("dev-broker-1-1")];
    assert!(masters.iter().max() < slaves.iter().min(), "{events:?}");
    assert_eq!(stopped("dev-namesrv-0"), events.len() - 1);
}

#[tokio::test]
async fn slave_that_is_catching_up_is_not_restarted_and_does_not_block_readiness() {
    let before = format!("if grep -qs ^brokerRole=SLAVE \"$6\"; then export {NOT_READY}='5 GiB behind'; fi");
    let mut fixture = Fixture::new(&before);
    fixture.options.report_after = Duration::from_secs(5);
    fixture.options.ready_timeout = Duration::from_secs(15);
    let cluster =
        fixture.launch_ready(&brokers("groups: 1, replicasPerGroup: 2, storage: { size: 1Gi }")).await;
    assert!(cluster.pid("dev-broker-0-1").is_some());
    cluster.stop().await;
    let notes: Vec<String> = fixture
        .events
        .lock()
        .unwrap()
        .iter()
        .filter_map(|event| match event {
            Event::Note(note) if note.starts_with("dev-broker-0-1 ") => Some(note.clone()),
            _ => None,
        })
        .collect();
    assert!(notes[0].starts_with("dev-broker-0-1 is not ready yet: "), "{notes:?}");
    assert_eq!(
        notes[1..],
        ["dev-broker-0-1 is not ready after 15s: 5 GiB behind; the cluster continues without it"]
    );
    assert_eq!(fixture.event_log().iter().filter(|line| line.contains("died")).count(), 0);
}

#[tokio::test]
async fn responsive_master_fails_if_not_ready_in_time() {
    let before = format!("if [ $2 = broker ]; then export {NOT_READY}=recovering; fi");
    let mut fixture = Fixture::new(&before);
    fixture.options.ready_timeout = Duration::from_secs(10);
    let cluster = fixture.launch(&one_of_each()).unwrap();
    let failed = tokio::time::timeout(DEADLINE, cluster.ready()).await.unwrap().unwrap_err();
    assert_eq!(failed.how, "not ready after 10s: recovering");
    cluster.stop().await;
}

#[tokio::test]
async fn unclean_stop_is_reported() {
    let fixture = Fixture::new("");
    let cluster = fixture.launch_ready(&brokers("groups: 0, storage: { size: 1Gi }")).await;
    cluster.stop().await;
    // The stub does not handle SIGTERM.
    let problem = Some("signal: 15 (SIGTERM)".to_owned());
    let stopped = Event::Stopped { member: "dev-namesrv-0".to_owned(), problem };
    assert_eq!(fixture.events.lock().unwrap().last(), Some(&stopped));
}

#[tokio::test]
async fn a_member_that_is_killed_is_reported_and_started_again() {
    let fixture = Fixture::new("");
    let cluster = fixture.launch_ready(&one_of_each()).await;
    let before = cluster.pid("dev-broker-0-0").unwrap();
    kill_process(pid(before), Signal::KILL).unwrap();
    let Event::Restarted(ready) = fixture.wait_for(|event| matches!(event, Event::Restarted(_))).await else {
        unreachable!("the wait matches only this event");
    };
    assert_eq!((ready.member.as_str(), Some(ready.pid)), ("dev-broker-0-0", cluster.pid("dev-broker-0-0")));
    assert_ne!(ready.pid, before);
    cluster.stop().await;
    assert_eq!(
        fixture.event_log()[2..4],
        ["dev-broker-0-0 died: signal: 9 (SIGKILL)", "dev-broker-0-0 restarted"]
    );
}

#[tokio::test]
async fn member_that_keeps_crashing_fails_with_its_last_log_line() {
    let fixture = Fixture::new("if [ $2 = broker ]; then echo no space; exit 1; fi");
    let cluster = fixture.launch(&one_of_each()).unwrap();
    let failed = tokio::time::timeout(DEADLINE, cluster.ready()).await.unwrap().unwrap_err();
    assert_eq!(
        (failed.member.as_str(), failed.how.as_str(), failed.last_log_line.as_deref()),
        ("dev-broker-0-0", "exit status: 1", Some("no space"))
    );
    assert_eq!(std::fs::read_to_string(&failed.log).unwrap(), "no space\n".repeat(3));
    cluster.stop().await;
    let died = "dev-broker-0-0 died: exit status: 1";
    assert_eq!(fixture.event_log(), ["dev-namesrv-0 ready", died, died, "dev-namesrv-0 stopped"]);
}

#[tokio::test]
async fn member_with_invalid_settings_fails_without_restart() {
    let fixture = Fixture::new("echo listenPort=x; exit 2");
    let cluster = fixture.launch(&one_of_each()).unwrap();
    let failed = tokio::time::timeout(DEADLINE, cluster.failed()).await.unwrap();
    assert_eq!(
        failed.to_string().split("; its log").next(),
        Some("dev-namesrv-0 has failed permanently: exit status: 2; last log line: listenPort=x")
    );
    cluster.stop().await;
    assert_eq!(fixture.event_log(), [""; 0]);
}

#[tokio::test]
async fn missing_executable_is_named_in_the_error() {
    let mut fixture = Fixture::new("");
    fixture.options.gantry_bin = fixture.dir.path().join("nothing");
    let cluster = fixture.launch(&one_of_each()).unwrap();
    let failed = tokio::time::timeout(DEADLINE, cluster.failed()).await.unwrap();
    assert!(
        failed.how.starts_with("start ") && failed.how.contains("nothing: No such file"),
        "{}",
        failed.how
    );
    cluster.stop().await;
}

#[tokio::test]
async fn a_member_that_does_not_get_ready_in_time_counts_as_dead() {
    let mut fixture = Fixture::new("if [ $2 = namesrv ]; then exec sleep 1000; fi");
    fixture.options.ready_timeout = Duration::from_millis(50);
    let cluster = fixture.launch(&one_of_each()).unwrap();
    let failed = tokio::time::timeout(DEADLINE, cluster.failed()).await.unwrap();
    assert!(failed.how.starts_with("not ready after 50ms: health port "), "{}", failed.how);
    cluster.stop().await;
}

#[tokio::test]
async fn a_member_that_does_not_stop_is_killed_after_its_time() {
    let mut fixture = Fixture::new("trap '' TERM");
    fixture.options.broker_stop_timeout = Duration::from_millis(50);
    fixture.options.name_server_stop_timeout = Duration::from_millis(50);
    let cluster = fixture.launch_ready(&one_of_each()).await;
    let broker = cluster.pid("dev-broker-0-0").unwrap();
    cluster.stop().await;
    assert_eq!(fixture.event_log()[2..], ["dev-broker-0-0 killed", "dev-namesrv-0 killed"]);
    wait_for_exit(broker);
}

#[tokio::test]
async fn members_stop_when_the_cluster_is_dropped() {
    let fixture = Fixture::new("");
    let cluster = fixture.launch_ready(&one_of_each()).await;
    let pids = ["dev-namesrv-0", "dev-broker-0-0"].map(|member| cluster.pid(member).unwrap());
    drop(cluster);
    for name in ["dev-namesrv-0", "dev-broker-0-0"] {
        fixture.wait_for(|event| matches!(event, Event::Stopped { member, .. } if member == name)).await;
    }
    pids.into_iter().for_each(wait_for_exit);
}

#[test]
fn a_port_in_use_is_named_before_anything_starts() {
    let fixture = Fixture::new("");
    let port = 10909 + fixture.options.port_offset;
    let _taken = TcpListener::bind(("127.0.0.1", port)).unwrap();
    let error = fixture.launch(&one_of_each()).err().unwrap().to_string();
    let expected = format!("fast port {port} of dev-broker-0-0 is in use by ");
    assert!(error.starts_with(&expected), "{error}");
    assert_eq!(fixture.event_log(), [""; 0]);
}

#[tokio::test]
async fn second_cluster_on_the_same_data_directory_is_rejected() {
    let fixture = Fixture::new("");
    let cluster = fixture.launch_ready(&one_of_each()).await;
    assert!(matches!(fixture.launch(&one_of_each()), Err(StartError::DataInUse { .. })));
    cluster.stop().await;
}

#[tokio::test]
async fn different_version_is_rejected() {
    let fixture = Fixture::new("");
    let text = manifest::to_yaml(&serde_json::to_value(one_of_each().cluster()).unwrap());
    let other = manifest::load(&text.replace(env!("CARGO_PKG_VERSION"), "99.0.0")).unwrap();
    assert!(matches!(fixture.launch(&other), Err(StartError::Version { .. })));
}

#[tokio::test]
async fn ephemeral_volume_is_cleared_at_start_and_removed_at_stop() {
    let fixture = Fixture::new("");
    let store = fixture.dir.path().join("data/dev-broker-0-0/ephemeral-store");
    std::fs::create_dir_all(&store).unwrap();
    std::fs::write(store.join("old"), "").unwrap();
    let cluster =
        fixture.launch_ready(&brokers("groups: 1, replicasPerGroup: 1, storage: { type: EmptyDir }")).await;
    assert!(!store.exists());
    std::fs::create_dir_all(&store).unwrap();
    cluster.stop().await;
    assert!(!store.exists());
}
