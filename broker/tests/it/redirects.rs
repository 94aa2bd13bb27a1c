//! Tests which connections a broker ends after a redirect of another member's address, and after a switch to
//! relays.

use std::time::{Duration, Instant};

use broker::base::clock::now_ms;
use broker::server::connection::moves;
use broker::server::connection::redirected::{Review, review};
use protocol::codes::{RequestCode, ResponseCode};
use serde_json::json;

use crate::support::member::Member;
use crate::support::{Incoming, JAVA_4_9_8, Wire, pull_fields, until, with_deadline};

/// A master whose connections were all accepted during a redirect, or all after it.
struct Fixture {
    member: Member,
    review: Review,
    _dir: tempfile::TempDir,
}

impl Fixture {
    async fn start(is_during_redirect: bool) -> Fixture {
        let now_s = now_ms().unsigned_abs() / 1_000;
        let until_s = if is_during_redirect { now_s + 3_600 } else { now_s - 60 };
        let dir = tempfile::tempdir().unwrap();
        let member = Member::start(dir.path(), &[("pastRedirects", &format!("1-{until_s}"))]).await;
        let review = Review { turn: 0, now_s: until_s + 60, not_master_for: Duration::ZERO };
        Fixture { member, review, _dir: dir }
    }

    /// Returns a master whose connections are all accepted before a switch to relays.
    async fn before_relays() -> Fixture {
        let since_s = now_ms().unsigned_abs() / 1_000 + 3_600;
        let dir = tempfile::tempdir().unwrap();
        let member = Member::start(dir.path(), &[("relayedSince", &since_s.to_string())]).await;
        let review = Review { turn: 0, now_s: since_s + 60, not_master_for: Duration::ZERO };
        Fixture { member, review, _dir: dir }
    }

    async fn producer(&self) -> Wire {
        let mut wire = self.member.connect().await;
        assert_eq!(wire.put("T", "x", "").await.code, ResponseCode::SUCCESS);
        wire
    }

    async fn consumer(&self, client: &str) -> Wire {
        let consumer =
            json!({ "groupName": "G", "consumeType": "CONSUME_PASSIVELY", "messageModel": "BROADCASTING" });
        let body = json!({ "clientID": client, "consumerDataSet": [consumer] }).to_string();
        let mut wire = self.member.connect().await;
        assert_eq!(
            wire.call(RequestCode::HEART_BEAT, &[], body.as_bytes()).await.code,
            ResponseCode::SUCCESS
        );
        wire
    }

    fn review(&mut self) {
        review(&self.member.broker, self.review);
        moves::review(&self.member.broker, self.review);
        self.review.turn += 1;
    }

    fn open_connections(&self) -> usize {
        self.member.broker.accepted.select(|_| true).len()
    }
}

async fn assert_ends(wire: &mut Wire) {
    let skip_notifications = async {
        while let Some(incoming) = wire.next().await {
            assert!(!matches!(incoming, Incoming::Response(_)));
        }
    };
    with_deadline("the connection ends", skip_notifications).await;
}

/// The second request is read after every token that was queued before the first.
async fn assert_open(wire: &mut Wire) {
    for _ in 0..2 {
        assert_eq!(wire.call(RequestCode::GET_BROKER_CONFIG, &[], b"").await.code, ResponseCode::SUCCESS);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn master_ends_a_quiet_connection_and_keeps_those_that_send_or_pull() {
    let mut fixture = Fixture::start(true).await;
    let mut quiet = fixture.producer().await;
    let mut sending = fixture.producer().await;
    let mut pulling = fixture.member.connect().await;
    pulling.send(RequestCode::PULL_MESSAGE, &pull_fields("T", "2", "*", "600000"), b"").await;
    pulling.assert_no_response().await;

    for _ in 0..3 {
        fixture.review();
        assert_open(&mut sending).await;
    }
    assert_ends(&mut quiet).await;
    assert_eq!(sending.put("T", "late", "").await.code, ResponseCode::SUCCESS);
    assert_eq!(pulling.response().await.messages(), [(2, "late".to_owned())]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn master_ends_only_one_of_a_consumers_two_connections_so_it_stays_in_its_group() {
    let mut fixture = Fixture::start(true).await;
    let mut first = fixture.consumer("twice").await;
    let mut second = fixture.consumer("twice").await;
    let mut only = fixture.consumer("once").await;

    // It takes two reviews of the same connection to see that it is quiet.
    (0..3).for_each(|_| fixture.review());
    assert_ends(&mut first).await;
    until("the broker has removed it", || {
        fixture.member.broker.clients.consumer_connection("G").unwrap().connection_set.len() == 2
    })
    .await;
    (0..4).for_each(|_| fixture.review());

    assert_open(&mut second).await;
    assert_open(&mut only).await;
    assert_eq!(fixture.member.broker.clients.consumer_ids("G"), ["once", "twice"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn former_master_ends_all_connections_of_the_redirect_once_routes_are_refreshed() {
    let mut fixture = Fixture::start(true).await;
    let mut producer = fixture.producer().await;
    let mut consumer = fixture.consumer("once").await;

    fixture.review.not_master_for = Duration::from_secs(60);
    fixture.review();
    assert_ends(&mut producer).await;
    assert_ends(&mut consumer).await;
    until("they are forgotten", || fixture.open_connections() == 0).await;

    // This broker may become the master before the consumer's next heartbeat.
    fixture.review();
    assert_eq!(fixture.member.broker.clients.consumer_ids("G"), ["once"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn connection_from_outside_a_redirect_stays() {
    let mut fixture = Fixture::start(false).await;
    let mut quiet = fixture.producer().await;

    (0..3).for_each(|_| fixture.review());
    fixture.review.not_master_for = Duration::from_secs(60);
    fixture.review();
    assert_open(&mut quiet).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn switch_to_relays_moves_a_producer_without_go_away_only_when_it_pauses() {
    assert_old_producer_moves_when_it_pauses(Fixture::before_relays().await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn former_master_moves_a_producer_without_go_away_only_when_it_pauses() {
    let mut fixture = Fixture::start(true).await;
    fixture.review.not_master_for = Duration::from_secs(60);
    assert_old_producer_moves_when_it_pauses(fixture).await;
}

async fn assert_old_producer_moves_when_it_pauses(mut fixture: Fixture) {
    let mut current = fixture.producer().await;
    let mut old = fixture.member.connect().await;
    old.version = JAVA_4_9_8;

    for _ in 0..3 {
        assert_eq!(old.put("T", "x", "").await.code, ResponseCode::SUCCESS);
        fixture.review();
        assert_open(&mut old).await;
    }
    assert_ends(&mut current).await;

    fixture.review();
    assert_ends(&mut old).await;
}

/// A Java consumer can wait 30 s for a pull that was in flight when its connection closed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn moved_consumer_gets_a_response_to_the_pull_that_it_repeats() {
    let mut fixture = Fixture::before_relays().await;
    fixture.producer().await;
    let pull = pull_fields("T", "1", "*", "600000");

    // The broker reads on for half a second. If the machine stalls meanwhile, the consumer is not a prompt one.
    let prompt_consumer = async {
        loop {
            let mut consumer = fixture.member.connect().await;
            consumer.send(RequestCode::PULL_MESSAGE, &pull, b"").await;
            consumer.assert_no_response().await;

            let moved_at = Instant::now();
            fixture.review();
            assert_eq!(consumer.response().await.code, ResponseCode::PULL_NOT_FOUND);
            if moved_at.elapsed() < Duration::from_millis(100) {
                break consumer;
            }
        }
    };
    let mut consumer = with_deadline("a prompt response", prompt_consumer).await;
    consumer.send(RequestCode::PULL_MESSAGE, &pull, b"").await;
    consumer.send(RequestCode::GET_MAX_OFFSET, &[("topic", "T"), ("queueId", "0")], b"").await;

    assert_eq!(consumer.response().await.code, ResponseCode::GO_AWAY);
    assert_eq!(consumer.response().await.code, ResponseCode::SUCCESS, "only polls are rejected");
    assert_ends(&mut consumer).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn moved_consumer_stays_in_its_group_until_it_has_connected_again() {
    let mut fixture = Fixture::before_relays().await;
    let members = |fixture: &Fixture| {
        fixture.member.broker.clients.consumer_connection("G").unwrap().connection_set.len()
    };
    let mut before = fixture.consumer("moves").await;

    fixture.review();
    assert_ends(&mut before).await;
    until("the connection is closed", || fixture.open_connections() == 0).await;

    // Before the switch, the reviews leave the next connection alone.
    fixture.review.now_s = 0;
    (0..3).for_each(|_| fixture.review());
    assert_eq!(members(&fixture), 1);

    let _after = fixture.consumer("moves").await;
    assert_eq!(members(&fixture), 2);
    (0..2).for_each(|_| fixture.review());
    assert_eq!(members(&fixture), 1);
}
