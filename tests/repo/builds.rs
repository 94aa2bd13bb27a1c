//! What `make run` and the images are built with.

use std::process::Command;

use tests::command::{output, script};

use crate::layers::root;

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

#[test]
fn the_bundle_of_the_images_has_the_public_cas() {
    let bundle = tempfile::NamedTempFile::new().unwrap();
    output(script("../deploy/ca-bundle").arg(bundle.path()));
    let subjects = output(Command::new("openssl").args(["storeutl", "-noout", "-text"]).arg(bundle.path()));
    for root in ["Amazon Root CA 1", "GTS Root R1", "DigiCert Global Root G2"] {
        assert!(subjects.contains(root), "{root}");
    }
}
