//! The search for a key in all topics.

use protocol::bodies::message_state::FoundMessages;
use protocol::codes::{RequestCode, ResponseCode};

use crate::support::Running;

#[tokio::test(flavor = "multi_thread")]
async fn pages_return_every_match_of_all_segments_once_newest_first() {
    let dir = tempfile::tempdir().unwrap();
    let settings = [("mappedFileSizeCommitLog", "1MiB"), ("maxMessageSize", "256KiB")];
    let broker = Running::start(dir.path(), &settings).await;
    let mut wire = broker.connect().await;
    for n in 0..30 {
        let topic = format!("T{}", n % 5);
        wire.create_topic(&topic, "1", "6").await;
        let sent =
            wire.put(&topic, &"x".repeat(100_000), &format!("KEYS\u{1}k{}\u{2}n\u{1}{n}", n % 2)).await;
        assert_eq!(sent.code, ResponseCode::SUCCESS);
    }

    // After a restart, the keys of full segments are read from their index files.
    drop(wire);
    broker.stop().await;
    let broker = Running::start(dir.path(), &settings).await;
    let mut wire = broker.connect().await;

    let mut found = Vec::new();
    let mut next = Some(i64::MAX);
    while let Some(before) = next {
        let [before, end] = [before, i64::MAX].map(|number| number.to_string());
        let fields = [
            ("key", "k0"),
            ("beginTimestamp", "0"),
            ("endTimestamp", &end),
            ("before", &before),
            ("maxNum", "4"),
        ];
        let body = wire.call(RequestCode::FIND_MESSAGES, &fields, b"").await.body;
        let (head, records) = body.split_at(body.iter().position(|byte| *byte == b'\n').unwrap() + 1);

        let messages = client::message::read_records(records, "b").messages;
        assert!(messages.len() <= 4);
        found.extend(messages.iter().map(|message| message.property("n").unwrap().parse::<i32>().unwrap()));
        next = serde_json::from_slice::<FoundMessages>(head).unwrap().next;
    }
    assert_eq!(found, Vec::from_iter((0..30).step_by(2).rev()));
}
