//! Backward compatibility with released versions: their commands, fields and settings are still accepted, and their
//! data is read byte for byte. Additions are allowed, removals are not.
//!
//! There is one directory per version that introduced a format:
//!
//! | File | Holds |
//! |---|---|
//! | `cluster.yaml`, `clean.tgz`, `killed.tgz` | a manifest, and the directory `data` of its `gantry up`: stopped, and killed |
//! | `clock` | the wall clock that the cluster is started with, in seconds after 1970: soon after the archives were written |
//! | `words.txt` | commands and options, fields and their choices, settings, values of charts |
//! | `clean.txt`, `killed.txt` | what is in the data, and the requests and metrics that the members have |
//!
//! **To add one**, create the directory with `cluster.yaml`, `clock` and the two archives, and run these tests. They write
//! the missing text files and fail once so that those get reviewed. Remove lines that another directory already has,
//! and those that the run itself added.
//!
//! A directory whose name ends in `-formats` holds single stored values instead, and needs no cluster: see [`formats`].
#![allow(clippy::unwrap_used)]

mod archives;
mod data;
mod elections;
mod formats;
mod interface;
mod mqtt;
#[allow(dead_code, reason = "the system tests use the rest")]
#[path = "../system/mqtt/client.rs"]
mod mqtt_client;
mod read_history;
mod record_checksums;
mod rosters;
mod scheduled;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use tests::cluster::Cluster;

const STATES: [&str; 2] = ["clean", "killed"];

/// Returns the directories of released versions that hold a cluster.
fn released() -> Vec<PathBuf> {
    let here = Path::new(env!("CARGO_MANIFEST_DIR")).join("released");
    let dirs = fs::read_dir(here).unwrap().map(|entry| entry.unwrap().path());
    let has_cluster = |path: &PathBuf| path.is_dir() && !path.to_string_lossy().ends_with("-formats");
    let dirs: Vec<PathBuf> = dirs.filter(has_cluster).collect();
    assert!(!dirs.is_empty());
    dirs
}

/// Returns the lines of `file` that are not in the current set. If the file does not exist, writes it and panics.
fn missing_lines(file: &Path, current: &BTreeSet<String>) -> Vec<String> {
    if !file.exists() {
        let lines: String = current.iter().map(|line| format!("{line}\n")).collect();
        fs::write(file, lines).unwrap();
        panic!("{} is new: read it, and commit it if it is right", file.display());
    }
    let expected = fs::read_to_string(file).unwrap();
    let missing_lines = expected.lines().filter(|line| !current.contains(*line));
    missing_lines.map(|line| format!("{}: {line}", file.display())).collect()
}

#[test]
fn released_commands_fields_and_settings_are_still_accepted() {
    let current = interface::current();
    let missing = released().into_iter().flat_map(|dir| missing_lines(&dir.join("words.txt"), &current));
    let gone = Vec::from_iter(missing.filter(|line| !interface::was_never_implemented(line)));
    assert_eq!(gone, Vec::<String>::new());
}

#[test]
fn data_of_released_versions_is_read_byte_for_byte_after_a_stop() {
    assert_nothing_is_lost("clean");
}

#[test]
fn data_of_released_versions_is_read_byte_for_byte_after_a_kill() {
    assert_nothing_is_lost("killed");
}

/// Opens the archive `state` of each released version, and compares the cluster's contents with the recorded ones.
fn assert_nothing_is_lost(state: &str) {
    let mut lost = Vec::new();
    for dir in released() {
        let clock_s = fs::read_to_string(dir.join("clock")).unwrap().trim().parse().unwrap();
        let expected = dir.join(state).with_extension("txt");

        let (mut cluster, mut current) = start(&dir, state, clock_s);
        current.extend(scheduled::snapshot(&cluster, &fs::read_to_string(&expected).unwrap_or_default()));
        current.extend(data::snapshot(&cluster));
        lost.extend(missing_lines(&expected, &current));

        assert!(cluster.stop(), "{}", cluster.printed().join("\n"));
    }
    assert_eq!(lost, Vec::<String>::new());
}

/// Starts a cluster on one of the archives. Returns it with the state of its controllers, if it has any.
fn start(dir: &Path, state: &str, clock_s: i64) -> (Cluster, BTreeSet<String>) {
    let manifest = fs::read_to_string(dir.join("cluster.yaml")).unwrap();
    let cluster = Cluster::from_archive(&manifest, &dir.join(state).with_extension("tgz"), Some(clock_s));
    let is_elected = manifest.contains("mode: Controller");
    let elections = if is_elected { elections::snapshot(&cluster) } else { BTreeSet::new() };
    (cluster, elections)
}
