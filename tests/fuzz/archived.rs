//! Fuzz targets for the objects of an archive. Checksums are recomputed, so that the input reaches the code behind them.

use archive::codec::Codec;
use archive::entry::Event;
use archive::{State, chunk, target};
use protocol::message::NewRecord;

const NAME: &str = "orders-0/object";
const CRC_BYTES: usize = 4;

/// Returns a chunk with one record, without its checksum.
pub fn blocks() -> Vec<Vec<u8>> {
    let (mut record, mut block) = (Vec::new(), Vec::new());
    NewRecord::of("Orders", 0, &[7; 100]).encode(&mut record);
    Codec::default().push_block(NAME, &record, &mut block);
    block.truncate(block.len() - CRC_BYTES);
    vec![block]
}

pub fn run_block(input: &[u8]) {
    let block = [input, &crc32fast::hash(input).to_be_bytes()].concat();
    if let Ok(content) = Codec::default().open_block(NAME, 0, &block) {
        assert!(chunk::items(&content).map(|(item, _)| item.len()).sum::<usize>() <= content.len());
    }
}

/// Returns a journal with one event per line, and a signed event.
pub fn journals() -> Vec<Vec<u8>> {
    let extent = r#""from":0,"to":90,"records":1,"firstMs":5,"lastMs":6,"crc":7,"head":8,"bytes":9"#;
    let events = [
        r#"{"claim":{"archive":"a","owner":"o","site":"","cluster":"c","segmentBytes":99,"forced":false,"restoreMs":null,"waitMs":0}}"#,
        r#"{"fence":{"term":{"nonce":1,"epoch":1,"epochs":[[1,0]],"maxLagMs":null},"from":0}}"#,
        &format!(r#"{{"log":{{"chunks":[{{"name":"chunks/1",{extent}}}],"untilMs":9}}}}"#),
        r#"{"snapshot":{"name":"snapshots/1","bytes":1,"timeMs":7,"position":90,"begin":0,"needed":0}}"#,
        &format!(r#"{{"pack":{{"name":"packs/1",{extent}}}}}"#),
        r#"{"fence":{"term":{"nonce":2,"epoch":2,"epochs":[],"maxLagMs":3},"from":0}}"#,
        r#"{"forget":{"snapshots":["snapshots/1"],"classes":[["packs/1",1]],"timelines":[0]}}"#,
        r#"{"handover":{"to":"west"}}"#,
    ]
    .join("\n");
    assert_eq!(replay(events.as_bytes()).next, 8, "the valid journal is accepted");
    vec![events.into_bytes(), Codec::default().sign(NAME, &Event::Handover { to: "west".into() }).0]
}

pub fn run_journal(input: &[u8]) {
    let _ = Codec::default().verify::<Event>(NAME, input);
    let state = replay(input);
    let _ = (state.objects(), target::restorable(&state));
    for timeline in state.timelines() {
        assert!(timeline.whole_from(timeline.end) <= timeline.end);
        let _ = (timeline.gaps().count(), timeline.extent_at(6), timeline.packed_end());
    }
}

/// Applies the events that can follow, and skips the others.
fn replay(lines: &[u8]) -> State {
    let events =
        lines.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice::<Event>(line).ok());
    events.fold(State::default(), |before, event| {
        let mut after = before.clone();
        if after.apply(&event, 0).is_ok() { after } else { before }
    })
}
