//! What `make run`, the tests and the images are built with.

use std::fs;
use std::process::Command;

use tests::command::{output, script};

use crate::layers::{root, rust_files, workspace};

#[test]
fn make_run_builds_the_same_program_for_every_manifest() {
    let commands_for = |manifest: &str| {
        let mut make = Command::new("make");
        make.args(["--dry-run", "run", &format!("MANIFEST={manifest}")]);
        output(make.current_dir(root())).replace(manifest, "MANIFEST")
    };

    let quickstart = commands_for("deploy/quickstart.yaml");
    assert!(quickstart.contains("\ncargo run --profile quick --package gantry -- up "), "{quickstart}");
    assert_eq!(commands_for("deploy/failover.yaml"), quickstart);
    assert_eq!(commands_for("deploy/archive/backup.yaml"), quickstart);
}

/// The body of an `async fn` is compiled in each crate that awaits it, with that crate's optimisation level.
#[test]
fn no_server_exports_its_entry_point_as_an_async_fn() {
    let files = ["src/run.rs", "src/server/run.rs"];
    let entry_points = workspace().into_iter().flat_map(|member| files.map(|file| member.dir.join(file)));
    let entry_points = Vec::from_iter(entry_points.filter(|path| path.exists()));
    assert!(entry_points.contains(&root().join("broker/src/server/run.rs")), "{entry_points:?}");

    for path in entry_points {
        let text = fs::read_to_string(&path).unwrap();
        assert!(!text.contains("\npub async fn "), "{}: return a boxed future instead", path.display());
    }
}

/// `make test` does not run rustdoc, so such an example would never be compiled.
#[test]
fn no_doc_comment_has_an_example_in_rust() {
    for path in workspace().iter().flat_map(|member| rust_files(&member.dir)) {
        let text = fs::read_to_string(&path).unwrap();
        let comments = text.lines().filter_map(|line| {
            let line = line.trim_start();
            line.strip_prefix("///").or(line.strip_prefix("//!"))
        });
        let fences = comments.filter_map(|comment| comment.trim().strip_prefix("```"));

        for language in fences.step_by(2) {
            assert!(!["", "rust"].contains(&language), "{}: make the example a unit test", path.display());
        }
    }
}

#[test]
fn the_bundle_of_the_images_has_the_public_cas() {
    let bundle = tempfile::NamedTempFile::new().unwrap();
    output(script("../deploy/ca-bundle").arg(bundle.path()));
    let subjects = output(Command::new("openssl").args(["storeutl", "-noout", "-text"]).arg(bundle.path()));
    for root in ["Amazon Root CA 1", "GTS Root R1", "DigiCert Global Root G2"] {
        assert!(subjects.contains(root), "{root}");
    }
}
