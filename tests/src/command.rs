//! Our programs, and how the command `gantry` is started: as a user does, or one member alone.

use std::fs::OpenOptions;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::OnceLock;

/// Returns the command `gantry`, built once for all tests of a process. `GANTRY_BIN` names another.
pub fn gantry() -> &'static Path {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    BUILT.get_or_init(|| std::env::var_os("GANTRY_BIN").map_or_else(|| program("gantry"), PathBuf::from))
}

/// Builds one of our programs in the profile of this test, and returns its path.
///
/// It is built by way of a test of its own crate: what `cargo test` has compiled fits then. For `cargo build` alone the
/// crates that it uses have other features, and most of them would be compiled once more.
///
/// # Panics
/// When it does not build.
pub fn program(name: &str) -> PathBuf {
    let its_test = match name {
        "gantry" => "first_minute",
        "gantry-broker" => "pulls",
        "gantry-namesrv" => "full_log",
        _ => panic!("no test is known that has {name} built"),
    };
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("this crate lies in the workspace");
    let mut build = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    build.args(["test", "--quiet", "--workspace", "--no-run", "--test", its_test]).current_dir(root);
    // `cargo test` says of which crate this test is. The build script of `ring` looks at that, and all that is built on `ring`
    // would be compiled once more.
    for (name, _) in std::env::vars_os() {
        if ["CARGO_PKG_", "CARGO_MANIFEST_"].iter().any(|start| name.to_string_lossy().starts_with(start)) {
            build.env_remove(name);
        }
    }
    if !cfg!(debug_assertions) {
        build.arg("--release");
    }
    assert!(build.status().expect("cargo runs").success(), "{name} does not build");
    let test = std::env::current_exe().expect("this test has a path");
    test.ancestors().nth(2).expect("tests lie in <profile>/deps").join(name)
}

/// Starts `gantry up`; with `small_disk`, the data lies on a disk of its own with so many MiB.
pub fn up(manifest: &Path, data: &Path, offset: u16, small_disk: Option<u32>) -> Child {
    up_with(manifest, data, offset, small_disk, &[])
}

/// As [`up`], with further arguments.
pub fn up_with(
    manifest: &Path,
    data: &Path,
    offset: u16,
    small_disk: Option<u32>,
    arguments: &[String],
) -> Child {
    let mut command = start_on(small_disk.map(|size| (data, size)));
    command
        .args(["up".as_ref(), manifest.as_os_str(), "--data".as_ref(), data.as_os_str()])
        .args(["--port-offset", &offset.to_string()])
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("gantry starts")
}

/// What a member finds where it starts.
#[derive(Clone, Copy, Debug)]
pub enum Surroundings<'a> {
    /// What this process has.
    Ours,
    /// A folder that is a disk of its own with so many MiB.
    SmallDisk(&'a Path, u32),
    /// A soft limit of so many open files.
    FewFiles(u32),
    /// A wall clock that is off by the seconds in this file, such as `+60`; needs libfaketime.
    OwnClock(&'a Path),
}

/// Starts one member, `namesrv`, `broker` or `controller`, with a file of settings; it ends when its standard input does. What it
/// writes is appended to `log`.
pub fn member(role: &str, config: &Path, surroundings: Surroundings<'_>, log: &Path) -> Child {
    let mut command = match surroundings {
        Surroundings::Ours => start_on(None),
        Surroundings::SmallDisk(folder, size) => start_on(Some((folder, size))),
        Surroundings::OwnClock(file) => with_clock(file),
        Surroundings::FewFiles(files) => {
            let mut command = Command::new("sh");
            command.args(["-c", &format!("ulimit -S -n {files} && exec \"$@\""), "sh"]).arg(gantry());
            command
        }
    };
    command.args(["member", role, "--config"]).arg(config);
    spawn_with_log(&mut command, log)
}

/// Starts a gateway as [`member`] does, or the `gantry-gateway` that `GANTRY_GATEWAY` names.
pub fn gateway(config: &Path, log: &Path) -> Child {
    match std::env::var_os("GANTRY_GATEWAY") {
        Some(binary) => spawn_with_log(Command::new(binary).arg("--config").arg(config), log),
        None => member("gateway", config, Surroundings::Ours, log),
    }
}

/// Starts a command with a pipe as its standard input; what it writes is appended to `log`.
pub fn spawn_with_log(command: &mut Command, log: &Path) -> Child {
    let log = OpenOptions::new().create(true).append(true).open(log).expect("a log in our own folder");
    let copy = log.try_clone().expect("a second handle of an open file");
    command.stdin(Stdio::piped()).stdout(copy).stderr(log).spawn().expect("the program starts")
}

/// Returns `gantry`, where needed on a disk in memory that is mounted for it alone and goes with it.
fn start_on(small_disk: Option<(&Path, u32)>) -> Command {
    let Some((folder, size)) = small_disk else { return Command::new(gantry()) };
    let mut command = Command::new("unshare");
    if !rustix::process::getuid().is_root() {
        command.args(["--user", "--map-root-user"]);
    }
    let script = format!("mount -t tmpfs -o size={size}m tmpfs '{}' && exec \"$@\"", folder.display());
    command.args(["--mount", "sh", "-c", &script, "sh"]).arg(gantry());
    command
}

/// Returns `gantry` with libfaketime. The command `faketime` only says where that is: it would run `gantry` as its child, out
/// of the reach of signals.
fn with_clock(file: &Path) -> Command {
    let asked = Command::new("faketime").args(["-m", "-f", "+0", "printenv", "LD_PRELOAD"]).output();
    let library = asked.expect("faketime, which tests/setup asks for").stdout;
    let mut command = Command::new(gantry());
    command.env("LD_PRELOAD", String::from_utf8_lossy(&library).trim()).env("FAKETIME_TIMESTAMP_FILE", file);
    command.envs([("FAKETIME_NO_CACHE", "1"), ("FAKETIME_DONT_FAKE_MONOTONIC", "1"), ("NO_FAKE_STAT", "1")]);
    command
}
