//! Checks the system calls, bytes and waits per request that `gantry bench` counts for a broker process. Counts do not
//! depend on the build or the machine's load. Their limits leave room only for the broker's periodic work.

use std::fs;
use std::ops::RangeInclusive;
use std::path::Path;

use serde_json::Value;

use crate::fixture::gantry;

/// The scenario, the figure and its allowed values.
const COUNTS: &[(&str, &str, RangeInclusive<f64>)] = &[
    // All frames of a socket read share one write.
    ("send-1", "file_writes_per_message", 1.0..=1.5),
    ("send-7", "file_writes_per_message", 1.0 / 7.0..=1.5 / 7.0),
    ("send-1", "file_reads_per_message", 0.0..=0.2),
    ("send-1", "tail_lock_held_per_write", 1.0..=f64::MAX),
    ("slave-7", "file_writes_per_message", 1.0 / 7.0..=1.5 / 7.0),
    // One read for each run of adjacent records, and at most two for the index.
    ("drain-tail", "file_reads_per_pull", 0.0..=0.5),
    ("drain-1", "file_reads_per_pull", 1.0..=3.0),
    ("drain-runs", "file_reads_per_pull", 1.0..=4.0),
    ("drain-8", "file_reads_per_pull", 1.0..=34.0),
    ("drain-1of8", "file_reads_per_pull", 1.0..=34.0),
    ("drain-1000", "file_reads_per_pull", 1.0..=34.0),
    ("drain-tail", "bytes_read_per_byte", 0.0..=0.01),
    ("drain-1", "bytes_read_per_byte", 1.0..=1.2),
    ("drain-runs", "bytes_read_per_byte", 1.0..=1.2),
    ("drain-8", "bytes_read_per_byte", 1.0..=1.2),
    ("drain-1of8", "bytes_read_per_byte", 1.0..=1.2),
    ("drain-1000", "bytes_read_per_byte", 1.0..=1.2),
    // Waking a worker from another thread would be a write to an eventfd.
    ("drain-tail", "file_writes_per_pull", 0.0..=0.5),
    ("drain-large", "messages_from_byte_limit", 0.0..=0.0),
    ("lagging", "counted_waits_per_pull", 0.0..=4.0),
];

#[test]
fn requests_stay_within_their_counts_of_system_calls_bytes_and_waits() {
    let scenarios = Vec::from_iter(COUNTS.iter().map(|(scenario, ..)| *scenario)).join(",");
    let report = bench(&["--against", "none", "--only", &scenarios]);

    let wrong = Vec::from_iter(COUNTS.iter().filter_map(|(scenario, name, allowed)| {
        let value = &figure(&report, scenario, name)["value"];
        let is_allowed = value.as_f64().is_some_and(|value| allowed.contains(&value));
        (!is_allowed).then(|| format!("{scenario}: {name} is {value}, outside {allowed:?}"))
    }));
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));

    // The floor reads the same file, and nothing but the two runs of each pull.
    let report = bench(&["--only", "drain-runs"]);
    assert_eq!(figure(&report, "drain-runs", "file_reads_per_pull")["baseline"], 2.0);
    assert_eq!(figure(&report, "drain-runs", "bytes_read_per_byte")["baseline"], 1.0);
}

#[test]
fn a_servers_directory_without_a_broker_is_rejected() {
    let empty = tempfile::tempdir().unwrap();
    let output = gantry().args(["bench", "send", "--servers", "."]).current_dir(&empty).output().unwrap();

    let error = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && error.contains("./gantry-broker does not exist"), "{error}");
}

/// Runs one short pair of each selected scenario. `GANTRY_BROKER` selects another build of `gantry-broker`.
fn bench(arguments: &[&str]) -> Value {
    // The system's temporary directory may be in memory, where no read is cold.
    let data = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let report = data.path().join("report.json");

    let mut command = gantry();
    command
        .args(["bench", "send", "drain", "lagging", "slave", "--pairs", "1", "--size", "2048"])
        .args(arguments);
    command.arg("--data").arg(data.path()).arg("--json").arg(&report);
    command.env("GANTRY_MAPPED_FILE_SIZE_COMMIT_LOG", (16 << 20).to_string());
    if let Some(broker) = std::env::var_os("GANTRY_BROKER") {
        command.arg("--servers").arg(Path::new(&broker).parent().unwrap());
    }

    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&fs::read(report).unwrap()).unwrap()
}

fn figure<'a>(report: &'a Value, scenario: &str, name: &str) -> &'a Value {
    let cost = report["costs"].as_array().unwrap().iter().find(|cost| cost["id"] == scenario).unwrap();
    cost["figures"].as_array().unwrap().iter().find(|figure| figure["name"] == name).unwrap_or(&Value::Null)
}
