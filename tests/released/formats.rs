//! Single stored values, in `0.3.0-formats`. Decoders ignore unknown fields, so a cluster would still start after a field
//! was renamed. These tests compare whole values instead, in which the optional fields are set.
//!
//! | File | Holds | Tested in |
//! |---|---|---|
//! | `archive.json` | a store's record of its archive | this file |
//! | `journal-*.json`, `checkpoint-extent.json` | the bodies of two journal entries, and a part of a checkpoint | this file |
//! | `snapshot.json` | the content of a snapshot in the archive | this file |
//! | `metadata-record.json` | the body of a metadata record | this file |
//! | `topic-attributes.jsonl` | a topic's attributes in the last phases of a move | this file |
//! | `half-message*.bin`, `resolution*.bin` | half messages, each with the op record that resolves it | this file |
//! | `moved-dead-letter.bin` | a dead letter from a removed broker group | this file |
//! | `../1.0.0-formats/dead-letters.json` | the keys of its copy, and the marks of resent dead letters | `broker/src/messaging/dead_letters/tests.rs` |
//! | `../1.0.0-formats/handover.txt` | the offset keys in which a master leaves facts for the next one | `broker/src/catalog/handover.rs` |
//! | `../1.0.0-formats/order-facts.json` | a topic's moves of keys and last due times | `broker/src/catalog/tables/subscriptions.rs` |
//! | `../1.0.0-formats/pending-resets.json` | a subscription with resets that no consumer has picked up | `broker/src/catalog/tables/offsets.rs` |
//! | `../1.0.0-formats/provisional-list.txt` | the attribute `queue.layout` of a topic without a consumer group | `crates/queue-list/src/declared.rs` |
//! | `../1.0.0-formats/pull-consumer.json` | the subscription of a running pull consumer | this file |
//! | `../1.0.0-formats/slave-marker.txt` | the name of the file that shows that a slave has joined | `broker/tests/it/longer_log.rs` |
//! | `pop-checkpoint.json` | the rows of a POP checkpoint | `broker/src/messaging/pop_state/queue_state.rs` |
//! | `store.json` | a store's identity and features | `broker/src/cluster/identity.rs` |
//! | `local-cluster.json` | the state file of `gantry up`, with a scaled ordered topic and without its objects | `cli/local/src/state_file.rs` |
//! | `stranded-objects.txt` | the names of two stranded objects and of a marker | `crates/archive/src/stranded.rs` |
//! | `migration-kv.json` | the KV configuration during a migration | `cli/src/commands/migrate/record.rs` |

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::sync::Arc;

use archive::claim;
use archive::entry::{Entry, Event, Extent, Forget, Roster, Snapshot, Standing, Term};
use archive::findings::{Findings, Flaw, Health};
use archive::roles::{CopyProgress, Saved};
use archive::sites::silence;
use archive::snapshot::{Retention, Tables};
use broker::catalog::metadata::{self, Change};
use broker::messaging::transactions::copies::Identity;
use client::message::read_records;
use client::resend::copy_id;
use protocol::bodies::read_history::{Filter, FilterUse, Gap, GapCause, ReadHistory};
use protocol::bodies::subscriptions::{LossCount, Losses, StartTime, Subscription};
use protocol::message::{self, Decoded, Record};
use protocol::properties;
use queue_list::{Attributes, Layout, LayoutState, Phase, declared};

#[test]
fn a_released_store_keeps_its_demotion_and_its_waiting_promotion() {
    let record = claim::Record {
        owner: Some("25f48f906512bf82".to_owned()),
        archive: Some("faceb4261a92b893".to_owned()),
        claim: Some(3),
        following: true,
        demoted: true,
        expects_archive: true,
        promotion: Some(silence::Request { displace: "faceb4261a92b893-27".to_owned(), entries: 31 }),
        packed_end: 1 << 20,
    };
    let expected = Saved { record, copy: CopyProgress::Done, restored_end: Some(1985) };

    for text in [read("archive.json"), serde_json::to_vec(&expected).unwrap()] {
        assert_eq!(serde_json::from_slice::<Saved>(&text).unwrap(), expected);
    }
}

#[test]
fn a_released_journal_entry_keeps_its_roster_and_the_entry_before_it() {
    let term = Term { nonce: 5, epoch: 2, epochs: vec![(2, 0)], max_lag_ms: None, idle_ms: Some(12_000) };
    let fence = Entry { previous: 11, event: Event::Fence { term, from: 0 }, before: None };
    let groups = BTreeMap::from([
        ("a".to_owned(), Standing::Member),
        ("b".to_owned(), Standing::Joining),
        ("c".to_owned(), Standing::Missing),
    ]);
    let snapshot = Snapshot {
        name: "snapshots/s".to_owned(),
        bytes: 702,
        time_ms: 9000,
        position: 1985,
        begin: 0,
        needed: 0,
        roster: Some(Arc::new(Roster { groups, next: 3 })),
        health: Health { key: Some(7), flaw: None },
    };
    let expected = Entry { previous: 12, event: Event::Snapshot(snapshot), before: Some(Arc::new(fence)) };

    for text in [read("journal-roster.json"), serde_json::to_vec(&expected).unwrap()] {
        assert_eq!(serde_json::from_slice::<Entry>(&text).unwrap(), expected);
    }
}

#[test]
fn a_released_journal_entry_keeps_its_findings() {
    let findings = Findings {
        flaws: BTreeMap::from([
            ("chunks/a".to_owned(), Some(Flaw::Incomplete)),
            ("chunks/b".to_owned(), Some(Flaw::Corrupt)),
            ("chunks/c".to_owned(), None),
        ]),
        keys: BTreeMap::from([(1, 7)]),
        substitutes: BTreeMap::from([("chunks/e".to_owned(), extent(None))]),
    };
    let event = Event::Forget(Forget { findings, ..Forget::default() });
    let expected = Entry { previous: 13, event, before: None };

    for text in [read("journal-findings.json"), serde_json::to_vec(&expected).unwrap()] {
        assert_eq!(serde_json::from_slice::<Entry>(&text).unwrap(), expected);
    }
}

#[test]
fn a_released_extent_keeps_its_key_and_its_flaw() {
    let expected = extent(Some(Flaw::Corrupt));

    for text in [read("checkpoint-extent.json"), serde_json::to_vec(&expected).unwrap()] {
        assert_eq!(serde_json::from_slice::<Extent>(&text).unwrap(), expected);
    }
}

#[test]
fn a_released_snapshot_keeps_its_subscriptions() {
    let subscriptions = BTreeMap::from([("Orders@billing".to_owned(), subscription())]);
    let retention = Retention { default_hours: 72, hours: BTreeMap::new(), subscriptions };
    let tables = Tables { retention, ..Tables::default() };

    for text in [read("snapshot.json"), serde_json::to_vec(&tables).unwrap()] {
        assert_eq!(serde_json::from_slice::<Tables>(&text).unwrap().retention, tables.retention);
    }
}

#[test]
fn a_released_metadata_record_keeps_its_subscriptions() {
    let changes = vec![
        Change::Subscription { key: "Orders@billing".to_owned(), value: Some(subscription()) },
        Change::Subscription { key: "Orders@gone".to_owned(), value: None },
    ];
    let written = metadata::encode(changes.clone()).unwrap().remove(0);
    let expected = metadata::Decoded { changes, unknown: None };

    for body in [read("metadata-record.json"), written] {
        assert_eq!(metadata::decode(&body), expected);
    }
}

#[test]
fn released_topic_attributes_keep_their_placement_and_the_phase_of_their_move() {
    let first = Layout {
        revision: 1,
        list: "a:4".parse().unwrap(),
        declared: BTreeMap::from([("a".to_owned(), 4), ("b".to_owned(), 0)]),
        placement: Some(BTreeSet::from([0])),
        spread: None,
    };
    let second = Layout {
        revision: 2,
        list: "a:2+b:2".parse().unwrap(),
        declared: BTreeMap::from([("a".to_owned(), 4), ("b".to_owned(), 4)]),
        placement: Some(BTreeSet::from([0, 1])),
        spread: Some(declared::SPREAD_ALWAYS.to_owned()),
    };
    let states = [
        (first, Phase::Sealed { next: second.clone() }),
        (second.clone(), Phase::Settling { since: None }),
        (second, Phase::Settling { since: Some(1_798_862_005) }),
    ];

    let text = String::from_utf8(read("topic-attributes.jsonl")).unwrap();
    assert_eq!(text.lines().count(), states.len());
    for (line, (current, phase)) in text.lines().zip(states) {
        let attributes: Attributes = serde_json::from_str(line).unwrap();
        assert_eq!(declared::ordered(&attributes), Some(true));
        assert_eq!(declared::placement(&attributes), Some(BTreeSet::from([0, 1])));
        assert_eq!(declared::spread(&attributes), Some(declared::SPREAD_ALWAYS));

        let expected = LayoutState { group: "a".to_owned(), current, phase };
        for attributes in [attributes, expected.attributes()] {
            assert_eq!(LayoutState::read(&attributes).unwrap().as_ref(), Some(&expected));
        }
    }
}

/// A copy of a half message finds its resolution by a hash, which must therefore never change.
#[test]
fn a_released_half_message_still_has_the_key_of_its_resolution() {
    for suffix in ["", "-tagged", "-grpc"] {
        let half = read(&format!("half-message{suffix}.bin"));
        let resolution = read(&format!("resolution{suffix}.bin"));

        let mut written = String::new();
        properties::push(&mut written, properties::names::TAGS, "d");
        Identity::of(&decode(&half)).unwrap().describe_resolution(&mut written);
        assert_eq!(written, decode(&resolution).properties, "half-message{suffix}.bin");
    }
}

#[test]
fn a_released_dead_letter_that_was_moved_keeps_the_id_of_its_resent_copy() {
    let letters = read_records(&read("moved-dead-letter.bin"), "b").messages;
    assert_eq!(Vec::from_iter(letters.iter().map(copy_id)), ["6C62272E07BB014262B800000007C58D"]);
}

#[test]
fn a_released_subscription_keeps_the_mark_of_its_pull_consumer() {
    let subscription: Subscription =
        serde_json::from_slice(&read("../1.0.0-formats/pull-consumer.json")).unwrap();
    assert_eq!(subscription.history.unwrap().pulled_until_ms, Some(i64::MAX));
}

#[test]
fn a_released_subscription_keeps_the_time_of_its_change_to_broadcasting() {
    let subscription: Subscription =
        serde_json::from_slice(&read("../1.0.0-formats/broadcasting.json")).unwrap();
    assert_eq!(subscription.history.unwrap().broadcasting_since_ms, Some(7000));
}

fn read(file: &str) -> Vec<u8> {
    fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("released/0.3.0-formats").join(file)).unwrap()
}

fn decode(bytes: &[u8]) -> Record<'_> {
    match message::decode(bytes, bytes.len()) {
        Decoded::Record(record) => record,
        other => panic!("{other:?} is no record"),
    }
}

fn extent(flaw: Option<Flaw>) -> Extent {
    Extent {
        name: "chunks/d".to_owned(),
        from: 0,
        to: 1141,
        records: 5,
        first_ms: 1000,
        last_ms: 2000,
        crc: 21,
        head: 22,
        bytes: 558,
        pack: None,
        health: Health { key: Some(7), flaw },
    }
}

fn subscription() -> Subscription {
    let filter = Filter { kind: "TAG".to_owned(), expression: "paid".to_owned() };
    let gap = |queue, cause| Gap { queue, from: 3, to: 4, time_ms: 6000, cause };
    let history = ReadHistory {
        unknown_until_ms: 500,
        filters: vec![FilterUse { filter, used_ms: 4000, ended_ms: Some(5000) }],
        gaps: vec![
            gap(0, GapCause::Skipped),
            gap(1, GapCause::ResetAfterDelivery),
            gap(2, GapCause::Rewound),
            gap(3, GapCause::NoDelivery),
        ],
        pulled_until_ms: None,
        broadcasting_since_ms: None,
    };

    let count = |messages, last_time_ms| LossCount { messages, last_time_ms };
    let inherited = Losses { deleted_unread: count(4, 1500), skipped: count(1, 2500) };
    Subscription {
        start: Some(StartTime { reads_older: true, ..StartTime::at(1000) }),
        deleted_unread: Some(count(10, 2000)),
        skipped: Some(count(3, 3000)),
        inherited: vec![("b".to_owned(), inherited)],
        counted_to: BTreeMap::from([(0, 11)]),
        history: Some(history),
        ..Subscription::default()
    }
}
