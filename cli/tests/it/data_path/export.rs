//! Tests of copying a topic through the JSON of `gantry consume`.

use std::fmt::Write;
use std::io::{self, BufRead, BufReader};
use std::process::{Child, Stdio};

use serde::Deserialize;
use serde_json::value::RawValue;

use super::{Cluster, assert_says, succeeded};

const MESSAGES: usize = 100_000;
const QUEUES: usize = 4;
/// Less than the text of the last three quarters of the messages, so a command that retains them fails.
const MAX_GROWTH_KIB: u64 = 12 << 10;

/// The keys of a record that a copy must preserve.
#[derive(Deserialize)]
struct Preserved<'a> {
    id: &'a str,
    queue: usize,
    offset: usize,
    flag: usize,
    #[serde(borrow)]
    properties: &'a RawValue,
    body_hex: &'a str,
}

/// Returns a body that is not UTF-8 and has a NUL, a CR and an LF, in hexadecimal.
fn body_hex(number: usize) -> String {
    format!("ff000d0a{number:016x}")
}

/// Returns the properties in the order of a record.
fn properties(number: usize) -> String {
    let (tag, id) = (number % 3, format!("{number:032X}"));
    format!(
        r#"{{"CLUSTER":"dev","KEYS":"order-{number} eu","TAGS":"t{tag}","UNIQ_KEY":"{id}","WAIT":"true","note":"line\n{number}"}}"#
    )
}

/// Linux records the peak lazily from approximate counters, so a later reading can be lower than an earlier one.
fn peak_kib(process: &Child) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", process.id())).unwrap();
    status.split_once("VmHWM:").unwrap().1.split_whitespace().next().unwrap().parse().unwrap()
}

#[test]
fn hundred_thousand_binary_messages_survive_export_and_import() {
    let cluster = Cluster::start();
    let mut records = String::new();
    for number in 0..MESSAGES {
        let (queue, body, properties) = (number % QUEUES, body_hex(number), properties(number));
        writeln!(
            records,
            r#"{{"queue":{queue},"flag":{number},"body_hex":"{body}","properties":{properties}}}"#
        )
        .unwrap();
    }
    // A pipe blocks its writer, so each command has handled nearly all of a part when its memory is read.
    let mut import = cluster.command("produce original --format json").stdin(Stdio::piped()).spawn().unwrap();
    let (first, rest) = records.as_bytes().split_at(records.len() / 4);
    let peaks = [first, rest].map(|part| {
        io::Write::write_all(import.stdin.as_mut().unwrap(), part).unwrap();
        peak_kib(&import)
    });
    assert!(peaks[1] < peaks[0] + MAX_GROWTH_KIB, "produce: {peaks:?}");
    succeeded(import.wait_with_output().unwrap());
    cluster.shell(r#""$0" consume original -o json | "$0" produce copy --file - --format json"#);

    let (mut next_offsets, mut start_kib) = ([0; QUEUES], 0);
    let mut export = cluster.command("consume copy -o json").spawn().unwrap();
    for (index, line) in BufReader::new(export.stdout.take().unwrap()).lines().map(Result::unwrap).enumerate()
    {
        if index == MESSAGES / 4 {
            start_kib = peak_kib(&export);
        } else if index == MESSAGES - 5_000 {
            let end_kib = peak_kib(&export);
            assert!(end_kib < start_kib + MAX_GROWTH_KIB, "consume: {start_kib}, {end_kib}");
        }
        let copy: Preserved<'_> = serde_json::from_str(&line).unwrap();
        let number = next_offsets[copy.queue] * QUEUES + copy.queue;
        // A broker adds these two to a message that is sent alone instead of in a batch.
        let stored = copy
            .properties
            .get()
            .replace(r#""MSG_REGION":"DefaultRegion","#, "")
            .replace(r#""TRACE_ON":"true","#, "");
        assert_eq!(
            (copy.id, copy.offset, copy.flag, copy.body_hex, stored),
            (
                &*format!("{number:032X}"),
                next_offsets[copy.queue],
                number,
                &*body_hex(number),
                properties(number)
            )
        );
        next_offsets[copy.queue] += 1;
    }
    assert!(export.wait().unwrap().success());
    assert_eq!(next_offsets, [MESSAGES / QUEUES; QUEUES]);
}

#[test]
fn import_does_not_repeat_a_delay_and_can_assign_new_ids() {
    let cluster = Cluster::start();
    cluster.run("produce original --deliver-at 2001-01-01 --key k --property colour=红 --property size=1");
    let (original, export) =
        (cluster.json("consume original").remove(0), cluster.run("consume original -o json").stdout);
    assert_says(&cluster.pipe(&export, "produce copy"), 1, &["add --format json", "0 messages stored"]);
    let imported = cluster.pipe(&export, "produce copy --format json --new-ids --property size=2");
    assert_says(&imported, 0, &["system properties were not copied: TIMER_DELIVER_MS"]);
    let copy = cluster.json("consume copy").remove(0);
    assert_ne!(copy["id"], original["id"]);
    let names = ["KEYS", "colour", "size", "TIMER_DELIVER_MS"];
    assert_eq!(names.map(|name| copy["properties"][name].as_str()), [Some("k"), Some("红"), Some("2"), None]);
}
