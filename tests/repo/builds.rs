//! What `make run` and the images are built with.

use std::fs;
use std::process::Command;

use tests::command::{output, script};

#[test]
fn make_run_builds_only_the_features_that_the_manifest_needs() {
    let manifest = tempfile::NamedTempFile::new().unwrap();
    for (text, features) in [
        ("archive: {}  # or s3://backups\n", ""),
        ("archive: { url: 'file:///backups' }\n", ""),
        ("archive:\r\n  url: \"s3://backups\"\r\n", "cloud"),
        ("restore: { from: { url: gs://backups } }\n", "cloud"),
        ("mode: Controller\nurl: az://backups\n", "controller cloud"),
    ] {
        fs::write(&manifest, text).unwrap();
        let mut make = Command::new("make");
        make.args(["--dry-run", "run", &format!("MANIFEST={}", manifest.path().display())]);
        let commands = output(make.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/..")));
        assert!(commands.contains(&format!("--features '{features}' ")), "{text}{commands}");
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
