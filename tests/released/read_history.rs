//! The read histories in `0.2.0-read-history`. A broker ignores unknown fields, so only the answers would reveal a change
//! of their format.

use std::fs;
use std::path::Path;

use serde_json::json;
use tests::cli::Cli;

use crate::start;

#[test]
fn released_read_histories_still_give_the_state_of_each_message() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("released/0.2.0-read-history");
    let clock_s = fs::read_to_string(dir.join("clock")).unwrap().trim().parse().unwrap();
    let (cluster, _) = start(&dir, "killed", clock_s);

    let states = ["consumed", "filtered", "skipped", "resent"].map(|key| {
        let group = cluster.json(&format!("message consumers --key {key}")).remove(0);
        json!([group["state"], group["resent"]])
    });
    assert_eq!(
        json!(states),
        json!([["consumed", false], ["filtered", false], ["skipped", false], ["not_online", true]])
    );
}
