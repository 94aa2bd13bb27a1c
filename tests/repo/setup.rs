//! `tests/setup` and `tests/lint` on a machine that lacks programs. Its package managers are stubs, so nothing is installed.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::process::Command;

use tempfile::TempDir;
use tests::command::script;

/// A directory that replaces `PATH`, and an empty cache.
struct Machine(TempDir);

impl Machine {
    /// Returns a machine with every program of this one except `removed`, on which every installation fails.
    fn without(removed: &[&str]) -> Machine {
        let machine = Machine(tempfile::tempdir().unwrap());
        let bin = machine.0.path().join("bin");
        fs::create_dir(&bin).unwrap();
        for installer in ["apt-get", "micromamba"] {
            machine.stub(installer, &format!("echo \"$*\" >>\"$GANTRY_CACHE/{installer}\"; exit 100"));
        }
        machine.stub("go", "[ \"$1\" = version -o \"$1\" = env ] && echo go1.26.0");
        machine.stub("sudo", "shift; exec \"$@\"");
        for directory in std::env::split_paths(&std::env::var_os("PATH").unwrap()) {
            for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
                // The first program of a name wins, as in PATH.
                let _ = symlink(entry.path(), bin.join(entry.file_name()));
            }
        }
        for name in removed {
            let _ = fs::remove_file(bin.join(name));
        }
        machine
    }

    fn stub(&self, name: &str, body: &str) {
        let path = self.0.path().join("bin").join(name);
        fs::write(&path, format!("#!/bin/sh\n{body}\n")).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }

    /// Runs a script that must fail, and returns its errors.
    fn fails(&self, name: &str, arguments: &[&str]) -> String {
        let mut command = script(name);
        command
            .args(arguments)
            .env("PATH", self.0.path().join("bin"))
            .env("GANTRY_CACHE", self.0.path().join("cache"));
        let output = command.env_remove("CHROMIUM").output().unwrap();
        assert_eq!(output.status.code(), Some(1), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    }
}

#[test]
fn missing_packages_are_installed_together_and_named_on_failure() {
    let machine = Machine::without(&["npm", "chromium", "chromium-headless-shell", "javac"]);
    let is_debian = fs::read_to_string("/etc/os-release").unwrap().lines().any(|line| line == "ID=debian");
    let chromium = if is_debian { "chromium-headless-shell" } else { "chromium" };

    let errors = machine.fails("setup", &["compat"]);
    let install = format!("install -y --no-install-recommends npm default-jdk-headless {chromium}");
    let calls = fs::read_to_string(machine.0.path().join("cache/apt-get")).unwrap();
    assert_eq!(calls, format!("update\n{install}\n"));
    let expected = format!(
        "missing: npm, a JDK 17 or newer, Chromium. install with: sudo sh -c 'apt-get update && apt-get {install}'\n"
    );
    assert!(errors.ends_with(&expected), "{errors}");
}

#[test]
fn make_test_installs_only_its_runner() {
    let removed = ["java", "javac", "mvn", "go", "node", "npm", "python3", "chromium", "micromamba", "cargo"];
    let machine = Machine::without(&removed);
    machine.stub("cargo", "[ \"$1\" = --version ] && echo cargo 1.95.0");

    let errors = machine.fails("setup", &["test"]);
    let missing = Vec::from_iter(errors.lines().filter(|line| line.starts_with("missing: ")));
    assert!(matches!(missing[..], [line] if line.starts_with("missing: cargo-nextest")), "{errors}");
    assert!(!machine.0.path().join("cache/apt-get").exists());
}

#[test]
fn a_pinned_tool_that_cannot_be_installed_is_named() {
    let errors = Machine::without(&["helm"]).fails("setup", &["generate"]);
    assert!(errors.contains("missing: helm 3."), "{errors}");
}

#[test]
fn a_disk_on_which_brokers_would_reject_sends_is_named() {
    let machine = Machine::without(&["df"]);
    let report = |used_gib: u64| {
        let (used, free) = (used_gib << 20, (100 - used_gib) << 20);
        machine.stub("df", &format!("echo header; echo /dev/vda 999999999 {used} {free} 0% /"));
    };
    report(95);
    let errors = machine.fails("disk-space", &[]);
    assert!(errors.contains("has 5 GiB free") && errors.contains("Free 4 GiB more"), "{errors}");
    report(92);
    assert!(script("disk-space").env("PATH", machine.0.path().join("bin")).status().unwrap().success());
}

#[test]
fn a_missing_linter_fails_the_lint_and_is_named() {
    let errors = Machine::without(&["shellcheck", "yamllint"]).fails("lint", &[]);
    for linter in ["shellcheck", "yamllint", "eslint"] {
        assert!(errors.contains(linter), "{linter}: {errors}");
    }
}

/// On a busy machine, `read` can consume a line and still report a timeout. This `read` always does.
#[test]
fn a_step_keeps_its_status_when_it_ends_as_a_dot_is_due() {
    let steps = "
        . \"$0\"
        log=/dev/null
        read() { if builtin read -r _; then return 142; else return 1; fi; }
        step passing true; echo $?
        step failing sh -c 'exit 3'; echo $?";

    let helpers = script("install.sh");
    let output = Command::new("bash").args(["-c", steps]).arg(helpers.get_program()).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stdout), "0\n3\n", "{output:?}");
}
