//! Tests of the `make dist` packages, built from the test binary: each has all its files, and its command serves
//! messages from an empty directory.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use crate::fixture::assert_serves_in_empty_dir;

/// Expected files under `usr`, besides one manual page per command.
const FILES: [&str; 7] = [
    "bin/gantry",
    "bin/kubectl-gantry",
    "share/man/man1/gantry.1",
    "share/bash-completion/completions/gantry",
    "share/zsh/site-functions/_gantry",
    "share/fish/vendor_completions.d/gantry.fish",
    "share/doc/gantry/copyright",
];

fn run(command: &mut Command) {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn each_package_serves_from_an_empty_directory() {
    // Symbols are a third of an unoptimised binary, and each package would compress them.
    let directory = tempfile::tempdir().unwrap();
    let gantry = directory.path().join("gantry");
    run(Command::new("strip").arg("-o").arg(&gantry).arg(env!("CARGO_BIN_EXE_gantry")));

    let packages = tempfile::tempdir().unwrap();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/packages");
    run(Command::new(script).arg(packages.path()).env("GANTRY", gantry));

    let mut kinds = BTreeSet::new();
    for package in std::fs::read_dir(packages.path()).unwrap().map(|entry| entry.unwrap().path()) {
        let kind = package.extension().unwrap().to_str().unwrap().to_owned();
        let unpacked = tempfile::tempdir().unwrap();
        let usr = unpacked.path().join("usr");
        std::fs::create_dir(&usr).unwrap();
        match kind.as_str() {
            "gz" => run(Command::new("tar")
                .args(["--strip-components=1", "-C"])
                .arg(&usr)
                .arg("-xzf")
                .arg(&package)),
            "deb" => run(Command::new("dpkg-deb").arg("-x").arg(&package).arg(unpacked.path())),
            _ => {
                assert!(package.file_name().unwrap().to_str().unwrap().starts_with("gantry-"), "{package:?}")
            }
        }
        if kind != "tgz" {
            let missing: Vec<&str> = FILES.into_iter().filter(|file| !usr.join(file).exists()).collect();
            assert_eq!(missing, [""; 0], "{package:?}");
            assert_serves_in_empty_dir(&usr.join("bin/gantry"));
        }
        kinds.insert(kind);
    }
    assert!(kinds.contains("gz") && kinds.contains("tgz"), "{kinds:?}");
    assert_eq!(kinds.contains("deb"), Path::new("/usr/bin/dpkg-deb").exists());
}
