//! Silently drops the packets of a node, and measures how long each default client pauses for each broker group. The
//! ledger at the application then checks that nothing is lost or reordered.
//!
//! `E2E_ROWS` selects rows of the table by name, and `E2E_CUTS` is the number of cuts in each.

pub mod application;
mod operator;
mod rows;
mod run;
mod servers;
mod table;

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;

use testkit::campaign::size;

use crate::install::root;
use crate::kube::Kube;
use crate::{diagnostics, panic_message};
use rows::{Row, SHORT, STAGES};
use run::Run;
use table::Outcome;

/// The table needs a node for its clients, besides the three that it cuts off.
pub const TABLE_NODES: u32 = 4;

/// Switches to the listener type `NodeLocal` under load, and then loses a master's node without the control plane.
pub fn short(kube: &Kube, namespace: &str) -> String {
    let outcome = run_row(kube, namespace, &SHORT, 1);
    conclude(&[outcome], "lost-node.json")
}

/// Measures the selected rows.
pub fn table(kube: &Kube, namespace: &str) -> String {
    let cuts = cuts();
    let selected = selected_rows();
    let _restore = operator::Restore(kube);

    let mut outcomes = Vec::new();
    for stage in STAGES {
        let rows = Vec::from_iter(stage.iter().filter(|row| selected.contains(&row.name)));
        if rows.is_empty() {
            continue;
        }

        operator::run_on(kube, TABLE_NODES, TABLE_NODES);
        std::thread::scope(|scope| {
            let start = |row| scope.spawn(move || run_in_own_namespace(kube, namespace, row, cuts));
            let threads = Vec::from_iter(rows.into_iter().map(start));
            outcomes.extend(threads.into_iter().map(|thread| thread.join().expect("Kubernetes is up")));
        });
    }
    conclude(&outcomes, "pauses.json")
}

fn cuts() -> usize {
    let text = std::env::var("E2E_CUTS").unwrap_or_default();
    if text.is_empty() {
        return size(2, 5);
    }

    let cuts = text.parse().ok().filter(|cuts| *cuts > 0);
    cuts.unwrap_or_else(|| panic!("E2E_CUTS={text}: set it to a whole number above 0, or unset it"))
}

fn selected_rows() -> Vec<&'static str> {
    let all = Vec::from_iter(STAGES.iter().copied().flatten().map(|row| row.name));
    let text = std::env::var("E2E_ROWS").unwrap_or_default();
    if text.is_empty() {
        return all;
    }

    let find = |name| {
        let found = all.iter().find(|known| **known == name);
        *found.unwrap_or_else(|| panic!("E2E_ROWS: there is no row {name}; choose from {}", all.join(", ")))
    };
    text.split(',').map(find).collect()
}

fn run_in_own_namespace(kube: &Kube, prefix: &str, row: &'static Row, cuts: usize) -> Outcome {
    let namespace = format!("{prefix}-{}", row.name);
    diagnostics::remove(kube, &namespace);
    kube.namespace(&namespace);

    let outcome = run_row(kube, &namespace, row, cuts);
    kube.ctl(&format!("delete namespace {namespace} --wait=false"));
    outcome
}

/// A panic fails only this row, and keeps the cuts that it has measured.
fn run_row(kube: &Kube, namespace: &str, row: &'static Row, cuts: usize) -> Outcome {
    let dir = results_dir().join(row.name);
    if dir.exists() {
        fs::remove_dir_all(&dir).expect("the results of an earlier run can be removed");
    }
    fs::create_dir_all(&dir).expect("the target directory is writable");

    let mut outcome = Outcome::new(row);
    let result = catch_unwind(AssertUnwindSafe(|| {
        Run::start(kube, namespace, row, &dir).measure(cuts, &mut outcome);
    }));
    if let Err(panic) = result {
        outcome.failures.push(panic_message(panic));
    }

    diagnostics::save(kube, namespace, &dir);
    outcome
}

/// Prints the table, writes it as JSON, and fails if a row has.
fn conclude(outcomes: &[Outcome], file_name: &str) -> String {
    let file = results_dir().join(file_name);
    fs::write(&file, format!("{:#}\n", table::json(outcomes))).expect("the target directory is writable");
    println!("{}", table::text(outcomes));

    let failures = Vec::from_iter(outcomes.iter().flat_map(Outcome::all_failures));
    assert!(
        failures.is_empty(),
        "{}\nthe records, timelines and logs are in {}",
        failures.join("\n"),
        results_dir().display()
    );

    let summaries = Vec::from_iter(outcomes.iter().map(Outcome::summary));
    format!("{}; nothing lost or reordered; see {}", summaries.join(", "), file.display())
}

fn results_dir() -> PathBuf {
    root().join("target/lost-node")
}
