//! Tests that a consumer's filter counts from its start, before its first receive.

use protocol::codes::RequestCode;
use proxy::v2::ClientType;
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
