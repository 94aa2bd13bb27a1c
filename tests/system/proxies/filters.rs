//! Tests that a consumer's filter counts from its start, before its first receive.

use std::time::Duration;

use protocol::codes::RequestCode;
use proxy::v2::ClientType;
use testkit::timed::bound;
use testkit::wait::asynchronous::within;
use testkit::wait::until;

use super::fixture::{Consumer, Fixture, receive};

/// Sends a message that only `new` selects, lets `old` read the queue, and checks that `new` still gets it.
async fn assert_old_leaves_the_message(fixture: &Fixture, old: &Consumer<'_>, new: &Consumer<'_>) {
    fixture.send_with(0, "T", "for the new one", "TAGS\u{1}new\u{2}");

    let taken = receive(&old.connect(0).await, old.request(0)).await;
    assert!(taken.is_empty(), "{taken:?}");

    assert_eq!(new.receive(0).await[0].body, "for the new one");
}

#[tokio::test]
async fn a_master_that_hangs_does_not_hide_a_new_filter_from_the_others() {
    let fixture = Fixture::start();
    fixture.create_topic("T", "NORMAL");
    let old = fixture.consumer("old", "G", "T").with_tag("old");
    let new = fixture.consumer("new", "G", "T").with_tag("new");
    fixture.send_with(0, "T", "for the old one", "TAGS\u{1}old\u{2}");
    assert_eq!(old.receive(0).await[0].body, "for the old one");

    fixture.masters[2].suspend();
    let _old_stream = old.open_telemetry(&old.connect(0).await, ClientType::SimpleConsumer).await;
    let _new_stream = new.open_telemetry(&new.connect(0).await, ClientType::SimpleConsumer).await;

    assert_old_leaves_the_message(&fixture, &old, &new).await;
}

#[tokio::test]
async fn a_filter_counts_on_a_master_that_gets_the_topic_later() {
    let fixture = Fixture::start();
    let old = fixture.consumer("old", "G", "T").with_tag("old");
    let new = fixture.consumer("new", "G", "T").with_tag("new");
    let _old_stream = old.open_telemetry(&old.connect(0).await, ClientType::SimpleConsumer).await;
    let _new_stream = new.open_telemetry(&new.connect(0).await, ClientType::SimpleConsumer).await;

    fixture.create_topic("T", "NORMAL");

    assert_old_leaves_the_message(&fixture, &old, &new).await;
}

#[tokio::test]
async fn consumers_start_without_waiting_for_a_stopped_master() {
    let fixture = Fixture::start();
    fixture.create_topic("T", "NORMAL");
    let first = fixture.consumer("first", "G", "T");
    let _stream = first.open_telemetry(&first.connect(0).await, ClientType::SimpleConsumer).await;
    fixture.masters[2].kill();

    // A wait of 2 s for each would exceed even the deadline of `make test`.
    let start_all = async {
        for id in (0..100).map(|number| number.to_string()) {
            let consumer = fixture.consumer(&id, "G", "T");
            consumer.open_telemetry(&consumer.connect(0).await, ClientType::SimpleConsumer).await;
        }
    };
    within("the consumers have started", bound(Duration::from_secs(10)), start_all).await;
}

/// A copy with default settings would replace the real group in a scale-in or a migration.
#[tokio::test]
async fn a_consumer_creates_its_group_only_on_masters_that_have_its_topic() {
    let fixture = Fixture::start();
    fixture.create_topic("T", "NORMAL");
    let has_group = |group: &str| {
        let groups = fixture.call(0, RequestCode::GET_ALL_SUBSCRIPTIONGROUP_CONFIG, &[], b"").body;
        String::from_utf8(groups).unwrap().contains(group)
    };

    let unrelated = fixture.consumer("unrelated", "Unrelated", "Elsewhere");
    let related = fixture.consumer("related", "Related", "T");
    let _unrelated_stream =
        unrelated.open_telemetry(&unrelated.connect(0).await, ClientType::SimpleConsumer).await;
    let _related_stream = related.open_telemetry(&related.connect(0).await, ClientType::SimpleConsumer).await;

    until("the group of T exists", || has_group("Related"));
    assert!(!has_group("Unrelated"));
}
