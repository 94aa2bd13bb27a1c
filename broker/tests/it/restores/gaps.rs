//! Restores a topic shortly after a gap in the archive, when no later pack exists yet.

use super::*;

const LATER: Range<usize> = 1000..1070;

/// What happens to the topic while the broker has no archive.
#[derive(PartialEq)]
enum InGap {
    Idle,
    /// It gets the messages [`LATER`].
    Written,
    /// It is created again, and gets this many messages before those.
    CreatedAgain(usize),
}

#[derive(PartialEq)]
enum Packing {
    Works,
    FailsAtFirst,
}

/// Archives the messages 0 to 99, runs without an archive, and expires all but the last segment. Returns the messages that
/// a restore then gives, and checks that it reports the gap if the topic was written.
async fn restored_after_gap(packing: Packing, in_gap: InGap) -> Vec<usize> {
    let mut fixture = Fixture::new().await;
    let packs = fixture.dir.path().join("archive/b/packs");
    if packing == Packing::FailsAtFirst {
        // With a file in the place of their directory, no pack can be stored.
        std::fs::write(&packs, "").unwrap();
    }
    fixture.send(0..100).await;
    fixture.archived().await;
    fixture.broker.stop().await;

    fixture.broker = Running::start(&fixture.dir.path().join("store"), &[SEGMENT, MESSAGE]).await;
    fixture.wire = fixture.broker.connect().await;
    if let InGap::CreatedAgain(count) = in_gap {
        fixture.delete().await;
        fixture.wire.create_topic("T", "2", "6").await;
        fixture.send(2000..2000 + count).await;
    }

    let written_ms = broker::base::clock::now_ms();
    let topic = if in_gap == InGap::Idle { "BenchmarkTest" } else { "T" };
    for n in LATER {
        assert_eq!(fixture.wire.put(topic, &body(n), "").await.code, ResponseCode::SUCCESS);
    }

    let mut fixture = fixture.restart_with_last_segment().await;
    let group = fixture.group.clone();
    let timeline = async || Journal::load(group.clone()).await.unwrap().state().timeline.clone();
    let gap = until("a snapshot after the gap", async || {
        let timeline = timeline().await;
        let begin = timeline.snapshots.last()?.begin;
        timeline.gaps().find(|gap| gap.end <= begin)
    })
    .await;
    fixture.delete().await;
    fixture.archived().await;

    if packing == Packing::FailsAtFirst {
        let refused = fixture.restore("start", &[("target", "T")]).await;
        assert!(refused.error.contains("are not in packs yet"), "{refused:?}");
        std::fs::remove_file(packs).unwrap();
        fixture = fixture.restart().await;
    }
    until("the packs before the gap", async || timeline().await.packed_end() >= gap.end).await;
    fixture.archived().await;

    assert_eq!(fixture.restore("start", &[("target", "T")]).await.state, RestoreState::Copied);
    let done = fixture.restore("open", &[("target", "T")]).await;
    assert_eq!(done.state, RestoreState::Done);
    assert_eq!(done.gaps.len(), usize::from(in_gap != InGap::Idle), "{done:?}");
    for gap in done.gaps {
        assert!(gap.group == "b" && (gap.from_ms..=gap.to_ms).contains(&written_ms), "{gap:?}");
    }

    numbers(&mut fixture.wire, "T").await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restored_topic_has_its_messages_from_before_a_gap() {
    for packing in [Packing::Works, Packing::FailsAtFirst] {
        let restored = restored_after_gap(packing, InGap::Written).await;
        let first_after = *restored.iter().find(|number| LATER.contains(number)).unwrap();
        assert_eq!(restored, Vec::from_iter((0..100).chain(first_after..LATER.end)));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restored_topic_lacks_the_messages_of_one_that_was_deleted_in_a_gap() {
    // With 100 more, its offsets have passed those of the deleted topic.
    for count in [0, 100] {
        let restored = restored_after_gap(Packing::Works, InGap::CreatedAgain(count)).await;
        assert_eq!(restored, Vec::from_iter(restored[0].max(LATER.start)..LATER.end));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_topic_that_was_idle_during_a_gap_is_restored_whole() {
    assert_eq!(restored_after_gap(Packing::Works, InGap::Idle).await, Vec::from_iter(0..100));
}
