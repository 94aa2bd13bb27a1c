//! Tests with three controllers. On a busy machine the leader can change at any time, so each step looks it up again.

use std::collections::BTreeSet;
use std::fs;
use std::time::Instant;

use protocol::bodies::controller_status::ControllerCommand;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use remoting::resolver::Resolver;
use testkit::wait::asynchronous::until;

use crate::controllers::harness::{Broker, TOKEN, TestController, leader};

fn set_peers(servers: &[TestController], listed: &[usize]) {
    let addresses: Vec<_> = listed.iter().map(|at| servers[*at].address()).collect();
    servers.iter().for_each(|server| server.write_live(&format!("controllerPeers={}", addresses.join(";"))));
}

async fn until_voters_are(servers: &[TestController], listed: &[usize]) {
    let mut wanted = BTreeSet::new();
    for at in listed {
        wanted.insert((servers[*at].status().await.node_id, servers[*at].address(), true));
    }
    until("the Raft group is as listed", async || {
        let (at, status) = leader(servers).await;
        let peers =
            status.peers.into_iter().map(|peer| (peer.node_id, peer.address, peer.voter && peer.caught_up));
        (listed.contains(&at) && peers.collect::<BTreeSet<_>>() == wanted).then_some(())
    })
    .await;
}

async fn start_three() -> [TestController; 3] {
    start([(); 3].map(|()| TestController::new())).await
}

async fn start(mut servers: [TestController; 3]) -> [TestController; 3] {
    set_peers(&servers, &[0, 1, 2]);
    servers.iter_mut().for_each(TestController::start);
    assert_eq!(servers[0].http("GET /readyz", "").await.0, 503);
    servers[0].initialize("first").await;
    until_voters_are(&servers, &[0, 1, 2]).await;
    servers
}

#[tokio::test]
async fn controllers_with_host_names_elect_a_leader_while_lookups_hang() {
    Resolver::shared().set_lookup(|_| Ok(vec![[127, 0, 0, 1].into()]));
    let mut servers = [(); 3].map(|()| TestController::new());
    for (at, server) in servers.iter_mut().enumerate() {
        server.host = format!("controller-{at}.test");
    }
    let mut servers = start(servers).await;
    // These commits follow the last change of the membership, which still needs the first leader.
    Broker::pair(&servers).await;

    Resolver::shared().set_lookup(|_| {
        loop {
            std::thread::park();
        }
    });
    let first = leader(&servers).await.0;
    servers[first].kill();
    Broker::register(&servers, 2).await;
}

#[tokio::test]
async fn failover_works_when_leader_and_master_die_and_no_lease_without_a_majority() {
    let mut servers = start_three().await;
    let [master, mut slave] = Broker::pair(&servers).await;
    let first = leader(&servers).await.0;
    servers[first].kill();
    drop(master);
    let killed = Instant::now();
    slave.heartbeat.master_lost = Some(1);
    let elected =
        until("the slave becomes master", async || Some(slave.beat(&servers).await).filter(|it| it.lease))
            .await
            .group;
    println!("elected {:?} after leader and master died", killed.elapsed());
    assert_eq!((elected.epoch, &elected.set), (2, &[1].into()));

    let last = leader(&servers).await.0;
    servers[3 - first - last].kill();
    until("the last controller stops leading", async || {
        let response = servers[last]
            .call(RequestCode::BROKER_HEARTBEAT, &[("token", TOKEN)], &slave.heartbeat.encode())
            .await;
        (response.code == ResponseCode::CONTROLLER_NOT_LEADER
            && servers[last].http("GET /readyz", "").await.0 == 503)
            .then_some(())
    })
    .await;

    servers[last].kill();
    servers.iter_mut().for_each(TestController::start);
    assert_eq!(slave.beat(&servers).await.group, elected);
    for server in &servers {
        until("it is ready", async || (server.http("GET /readyz", "").await.0 == 200).then_some(())).await;
    }
}

#[tokio::test]
async fn lost_disk_is_restored_from_a_snapshot_and_can_run_alone() {
    let mut servers = start_three().await;
    for _ in 0..70 {
        Broker::register(&servers, 0).await;
    }
    let [mut master, _slave] = Broker::pair(&servers).await;
    let before = master.beat(&servers).await.group;
    for server in &servers {
        let has_snapshot =
            async || !server.http("GET /metrics", "").await.1.contains("raft_snapshot_index 0");
        until("it has a snapshot", async || has_snapshot().await.then_some(())).await;
    }
    servers[2].lose_disk();
    servers[2].start();
    until_voters_are(&servers, &[0, 1, 2]).await;

    set_peers(&servers, &[2]);
    until_voters_are(&servers, &[2]).await;
    servers.iter_mut().for_each(TestController::kill);
    servers[2].start();
    assert_eq!(master.beat(&servers).await.group, before);

    // The removed controllers rejoin with their old disks.
    set_peers(&servers, &[0, 1, 2]);
    servers[..2].iter_mut().for_each(TestController::start);
    until_voters_are(&servers, &[0, 1, 2]).await;
}

#[tokio::test]
async fn controllers_find_each_other_when_all_addresses_have_changed() {
    let (mut old, mut new) = (start_three().await, [(); 3].map(|()| TestController::new()));
    for (old, new) in std::iter::zip(&mut old, &mut new) {
        old.kill();
        std::mem::swap(&mut old.dir, &mut new.dir);
    }
    set_peers(&new, &[0, 1, 2]);
    new.iter_mut().for_each(TestController::start);
    until_voters_are(&new, &[0, 1, 2]).await;
}

#[tokio::test]
async fn controller_of_another_identity_cannot_join() {
    let mut servers = [(); 3].map(|()| TestController::new());
    set_peers(&servers[..2], &[]);
    servers.iter_mut().for_each(TestController::start);
    servers[0].initialize("ours").await;
    servers[2].initialize("theirs").await;
    set_peers(&servers, &[0, 1, 2]);
    until_voters_are(&servers[..2], &[0, 1]).await;

    let why = servers[2].order(ControllerCommand::Initialize { identity: "ours".into() }).await.unwrap_err();
    assert!(why.contains("in Raft group theirs"), "{why}");
    let id = u64::from_str_radix(&servers[2].status().await.node_id, 16).unwrap();
    let vote = serde_json::json!({
        "cluster": "mq",
        "to": [id, { "identity": "ours", "founder": 1 }],
        "call": { "Vote": { "vote": { "leader_id": { "term": 9, "node_id": 1 }, "committed": false } } },
    });
    let response =
        servers[2].call(RequestCode::CONTROLLER_RAFT, &[("token", TOKEN)], vote.to_string().as_bytes()).await;
    assert_eq!(response.remark.unwrap(), "this controller is in another Raft group, theirs");
}

#[tokio::test]
async fn a_controller_with_a_damaged_or_missing_database_comes_back_as_a_voter() {
    let mut servers = start_three().await;
    let [mut master, _slave] = Broker::pair(&servers).await;
    let before = master.beat(&servers).await.group;
    let flip_bits = |mut bytes: Vec<u8>| {
        // Corrupt every copy of the page, since only one of them is in use.
        let places: Vec<_> = (0..bytes.len()).filter(|at| bytes[*at..].starts_with(b"founder")).collect();
        places.into_iter().for_each(|at| bytes[at] ^= 1);
        Some(bytes)
    };
    let faults: [fn(Vec<u8>) -> _; 3] = [flip_bits, |bytes| Some(bytes[..5_000].to_vec()), |_| None];
    for fault in faults {
        let victim = (leader(&servers).await.0 + 1) % 3;
        let old_id = servers[victim].status().await.node_id;
        servers[victim].kill();
        let file = servers[victim].dir.path().join("store/controller.redb");
        match fault(fs::read(&file).unwrap()) {
            Some(bytes) => fs::write(&file, bytes).unwrap(),
            None => fs::remove_file(&file).unwrap(),
        }
        servers[victim].start();
        assert_ne!(servers[victim].status().await.node_id, old_id);
        until_voters_are(&servers, &[0, 1, 2]).await;
        assert_eq!(master.beat(&servers).await.group, before);
    }
}

#[tokio::test]
async fn a_controller_whose_database_was_restored_to_an_earlier_state_comes_back_as_a_voter() {
    let mut servers = start_three().await;
    for behind_leader in [1, 0] {
        let victim = (leader(&servers).await.0 + behind_leader) % 3;
        let file = servers[victim].dir.path().join("store/controller.redb");
        // Raft is idle, so the copy is consistent.
        let earlier = fs::read(&file).unwrap();
        let incarnation = Broker::register(&servers, 0).await.heartbeat.from.incarnation;
        until_voters_are(&servers, &[0, 1, 2]).await;
        servers[victim].kill();
        fs::write(&file, earlier).unwrap();
        servers[victim].start();
        let later = Broker::register(&servers, 0).await.heartbeat.from.incarnation;
        assert!(later > incarnation);
        // Whether it keeps its id depends on whether the leader has changed meanwhile.
        until("it is a voter that has caught up", async || {
            let (id, peers) = (servers[victim].status().await.node_id, leader(&servers).await.1.peers);
            let all_vote = peers.len() == 3 && peers.iter().all(|peer| peer.voter && peer.caught_up);
            (all_vote && peers.iter().any(|peer| peer.node_id == id)).then_some(())
        })
        .await;
    }
}
