//! Tests with three controllers. On a busy machine the leader can change at any time, so each step looks it up again.

use std::collections::BTreeSet;
use std::fs;
use std::time::Instant;

use protocol::bodies::controller_status::Order;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use testkit::wait::asynchronous::until;

use crate::controllers::rig::{Broker, Seat, TOKEN, leader};

fn list(seats: &[Seat], listed: &[usize]) {
    let addresses: Vec<_> = listed.iter().map(|at| seats[*at].address()).collect();
    seats.iter().for_each(|seat| seat.write_live(&format!("controllerPeers={}", addresses.join(";"))));
}

async fn until_voters_are(seats: &[Seat], listed: &[usize]) {
    let mut wanted = BTreeSet::new();
    for at in listed {
        wanted.insert((seats[*at].status().await.node_id, seats[*at].address(), true));
    }
    until("the Raft group is as listed", async || {
        let (at, status) = leader(seats).await;
        let peers =
            status.peers.into_iter().map(|peer| (peer.node_id, peer.address, peer.voter && peer.caught_up));
        (listed.contains(&at) && peers.collect::<BTreeSet<_>>() == wanted).then_some(())
    })
    .await;
}

async fn three() -> [Seat; 3] {
    let mut seats = [(); 3].map(|()| Seat::new());
    list(&seats, &[0, 1, 2]);
    seats.iter_mut().for_each(Seat::start);
    assert_eq!(seats[0].http("GET /readyz", "").await.0, 503);
    seats[0].initialize("first").await;
    until_voters_are(&seats, &[0, 1, 2]).await;
    seats
}

#[tokio::test]
async fn leader_and_master_die_together_and_without_a_majority_nobody_gets_a_lease() {
    let mut seats = three().await;
    let [master, mut slave] = Broker::pair(&seats).await;
    let first = leader(&seats).await.0;
    seats[first].kill();
    drop(master);
    let killed = Instant::now();
    slave.says.master_lost = Some(1);
    let elected =
        until("the slave leads", async || Some(slave.beat(&seats).await).filter(|it| it.lease)).await.group;
    println!("elected {:?} after leader and master died", killed.elapsed());
    assert_eq!((elected.epoch, &elected.set), (2, &[1].into()));

    let last = leader(&seats).await.0;
    seats[3 - first - last].kill();
    until("the last one gives up", async || {
        let answer =
            seats[last].call(RequestCode::BROKER_HEARTBEAT, &[("token", TOKEN)], &slave.says.encode()).await;
        (answer.code == ResponseCode::CONTROLLER_NOT_LEADER
            && seats[last].http("GET /readyz", "").await.0 == 503)
            .then_some(())
    })
    .await;

    seats[last].kill();
    seats.iter_mut().for_each(Seat::start);
    assert_eq!(slave.beat(&seats).await.group, elected);
    for seat in &seats {
        until("it is ready", async || (seat.http("GET /readyz", "").await.0 == 200).then_some(())).await;
    }
}

#[tokio::test]
async fn a_lost_disk_is_filled_from_a_snapshot_and_can_carry_on_alone() {
    let mut seats = three().await;
    for _ in 0..70 {
        Broker::register(&seats, 0).await;
    }
    let [mut master, _slave] = Broker::pair(&seats).await;
    let before = master.beat(&seats).await.group;
    for seat in &seats {
        let has_snapshot = async || !seat.http("GET /metrics", "").await.1.contains("raft_snapshot_index 0");
        until("it has a snapshot", async || has_snapshot().await.then_some(())).await;
    }
    seats[2].lose_disk();
    seats[2].start();
    until_voters_are(&seats, &[0, 1, 2]).await;

    list(&seats, &[2]);
    until_voters_are(&seats, &[2]).await;
    seats.iter_mut().for_each(Seat::kill);
    seats[2].start();
    assert_eq!(master.beat(&seats).await.group, before);

    // The removed controllers rejoin with their old disks.
    list(&seats, &[0, 1, 2]);
    seats[..2].iter_mut().for_each(Seat::start);
    until_voters_are(&seats, &[0, 1, 2]).await;
}

#[tokio::test]
async fn controllers_find_each_other_when_all_addresses_have_changed() {
    let (mut old, mut new) = (three().await, [(); 3].map(|()| Seat::new()));
    for (old, new) in std::iter::zip(&mut old, &mut new) {
        old.kill();
        std::mem::swap(&mut old.folder, &mut new.folder);
    }
    list(&new, &[0, 1, 2]);
    new.iter_mut().for_each(Seat::start);
    until_voters_are(&new, &[0, 1, 2]).await;
}

#[tokio::test]
async fn a_controller_of_another_identity_stays_out() {
    let mut seats = [(); 3].map(|()| Seat::new());
    list(&seats[..2], &[]);
    seats.iter_mut().for_each(Seat::start);
    seats[0].initialize("ours").await;
    seats[2].initialize("theirs").await;
    list(&seats, &[0, 1, 2]);
    until_voters_are(&seats[..2], &[0, 1]).await;

    let why = seats[2].order(Order::Initialize { identity: "ours".into() }).await.unwrap_err();
    assert!(why.contains("in Raft group theirs"), "{why}");
    let id = u64::from_str_radix(&seats[2].status().await.node_id, 16).unwrap();
    let vote = serde_json::json!({
        "cluster": "mq",
        "to": [id, { "identity": "ours", "founder": 1 }],
        "call": { "Vote": { "vote": { "leader_id": { "term": 9, "node_id": 1 }, "committed": false } } },
    });
    let answer =
        seats[2].call(RequestCode::CONTROLLER_RAFT, &[("token", TOKEN)], vote.to_string().as_bytes()).await;
    assert_eq!(answer.remark.unwrap(), "this controller is in another Raft group, theirs");
}

#[tokio::test]
async fn a_controller_with_a_damaged_or_missing_database_comes_back_as_a_voter() {
    let mut seats = three().await;
    let [mut master, _slave] = Broker::pair(&seats).await;
    let before = master.beat(&seats).await.group;
    let flip_bits = |mut bytes: Vec<u8>| {
        // Corrupt every copy of the page, since only one of them is in use.
        let places: Vec<_> = (0..bytes.len()).filter(|at| bytes[*at..].starts_with(b"founder")).collect();
        places.into_iter().for_each(|at| bytes[at] ^= 1);
        Some(bytes)
    };
    let faults: [fn(Vec<u8>) -> _; 3] = [flip_bits, |bytes| Some(bytes[..5_000].to_vec()), |_| None];
    for fault in faults {
        let victim = (leader(&seats).await.0 + 1) % 3;
        let old_id = seats[victim].status().await.node_id;
        seats[victim].kill();
        let file = seats[victim].folder.path().join("store/controller.redb");
        match fault(fs::read(&file).unwrap()) {
            Some(bytes) => fs::write(&file, bytes).unwrap(),
            None => fs::remove_file(&file).unwrap(),
        }
        seats[victim].start();
        assert_ne!(seats[victim].status().await.node_id, old_id);
        until_voters_are(&seats, &[0, 1, 2]).await;
        assert_eq!(master.beat(&seats).await.group, before);
    }
}

#[tokio::test]
async fn a_controller_whose_database_was_restored_to_an_earlier_state_comes_back_as_a_voter() {
    let mut seats = three().await;
    for behind_leader in [1, 0] {
        let victim = (leader(&seats).await.0 + behind_leader) % 3;
        let file = seats[victim].folder.path().join("store/controller.redb");
        // Raft is idle, so the copy is consistent.
        let earlier = fs::read(&file).unwrap();
        let life = Broker::register(&seats, 0).await.says.from.life;
        until_voters_are(&seats, &[0, 1, 2]).await;
        seats[victim].kill();
        fs::write(&file, earlier).unwrap();
        seats[victim].start();
        let later = Broker::register(&seats, 0).await.says.from.life;
        assert!(later > life);
        // Whether it keeps its id depends on whether the leader has changed meanwhile.
        until("it is a voter that has caught up", async || {
            let (id, peers) = (seats[victim].status().await.node_id, leader(&seats).await.1.peers);
            let all_vote = peers.len() == 3 && peers.iter().all(|peer| peer.voter && peer.caught_up);
            (all_vote && peers.iter().any(|peer| peer.node_id == id)).then_some(())
        })
        .await;
    }
}
