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
//! **To add one**, create the directory with `cluster.yaml`, `clock` and the two archives, and run this test. It writes
//! the missing text files and fails once so that they get reviewed. Remove lines that another directory already has,
//! and those that the run itself added.
#![allow(clippy::unwrap_used)]

mod data;
mod elections;
mod scheduled;
mod words;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use tests::cluster::Cluster;

const STATES: [&str; 2] = ["clean", "killed"];

/// Returns the directories of released versions.
fn released() -> Vec<PathBuf> {
    let here = Path::new(env!("CARGO_MANIFEST_DIR")).join("released");
    let folders = fs::read_dir(here).unwrap().map(|entry| entry.unwrap().path());
    let folders: Vec<PathBuf> = folders.filter(|path| path.is_dir()).collect();
    assert!(!folders.is_empty());
    folders
}

/// Returns the lines of `file` that are not in the current set. If the file does not exist, writes it and panics.
fn gone(file: &Path, today: &BTreeSet<String>) -> Vec<String> {
    if !file.exists() {
        let lines: String = today.iter().map(|line| format!("{line}\n")).collect();
        fs::write(file, lines).unwrap();
        panic!("{} is new: read it, and commit it if it is right", file.display());
    }
    let then = fs::read_to_string(file).unwrap();
    let gone = then.lines().filter(|line| !today.contains(*line));
    gone.map(|line| format!("{}: {line}", file.display())).collect()
}

#[test]
fn what_could_be_said_to_a_released_version_is_still_understood() {
    let today = words::of_today();
    let gone: Vec<String> =
        released().iter().flat_map(|folder| gone(&folder.join("words.txt"), &today)).collect();
    assert_eq!(gone, Vec::<String>::new());
}

#[test]
fn what_a_released_version_stored_is_read_byte_for_byte() {
    let mut lost = Vec::new();
    for folder in released() {
        for state in STATES {
            let clock_s = fs::read_to_string(folder.join("clock")).unwrap().trim().parse().unwrap();
            let (mut cluster, mut today) = start(&folder, state, clock_s);
            let expected = folder.join(state).with_extension("txt");
            today.extend(scheduled::of(&cluster, &fs::read_to_string(&expected).unwrap_or_default()));
            today.extend(data::of(&cluster));
            lost.extend(gone(&expected, &today));
            assert!(
                cluster.stop(),
                "{}",
                cluster.printed().join(
                    "
"
                )
            );
        }
    }
    assert_eq!(lost, Vec::<String>::new());
}

/// Starts a cluster on one of the archives. Returns it with the state of its controllers, if it has any.
fn start(folder: &Path, state: &str, clock_s: i64) -> (Cluster, BTreeSet<String>) {
    let manifest = fs::read_to_string(folder.join("cluster.yaml")).unwrap();
    let cluster = Cluster::on(&manifest, &folder.join(state).with_extension("tgz"), Some(clock_s));
    let is_elected = manifest.contains("mode: Controller");
    let elections = if is_elected { elections::of(&cluster) } else { BTreeSet::new() };
    (cluster, elections)
}
