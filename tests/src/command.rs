//! Locates Gantry's binaries and starts them, as `gantry up` or as a single member.

use std::fs::OpenOptions;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::OnceLock;

/// Returns the command `gantry` of this build, or the one that `GANTRY_BIN` names.
pub fn gantry() -> &'static Path {
    static PATH: OnceLock<PathBuf> = OnceLock::new();
    PATH.get_or_init(|| std::env::var_os("GANTRY_BIN").map_or_else(|| program("gantry"), PathBuf::from))
}

/// Returns the command `gantry` of the previous release, or the one that `PREVIOUS_RELEASE` names. Its other programs and
/// its charts are next to it. The first call on a machine builds them, which takes minutes.
pub fn previous_release() -> PathBuf {
    let built = || PathBuf::from(output(&mut script("released/build")).trim());
    std::env::var_os("PREVIOUS_RELEASE").map_or_else(built, PathBuf::from)
}

/// Returns the path of one of our programs, from the build that this test is part of.
///
/// # Panics
/// When it has not been built.
pub fn program(name: &str) -> PathBuf {
    let test = std::env::current_exe().expect("this test has a path");
    let path = test.ancestors().nth(2).expect("tests are in <profile>/deps").join(name);
    assert!(path.is_file(), "{} does not exist: run tests with make test, which builds it", path.display());
    path
}

/// Returns a command for a script, given by its path below `tests/`.
pub fn script(path: &str) -> Command {
    Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join(path))
}

/// Returns the directory of a suite that `tests/compat/build` has built.
pub fn built_suite(name: &str) -> String {
    output(script("compat/build").args(["--path", name])).trim().to_owned()
}

/// Runs a command to its end and returns its standard output.
///
/// # Panics
/// When it fails; with all that it printed.
#[track_caller]
pub fn output(command: &mut Command) -> String {
    let output = command.output().unwrap_or_else(|error| panic!("{command:?} does not start: {error}"));
    let [out, errors] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    assert!(output.status.success(), "{command:?} failed:\n{out}{errors}");
    out.into_owned()
}

/// Runs the calling test again in a network namespace of its own. Returns true there, and false in the first run once
/// the second has passed.
///
/// # Panics
/// When the second run fails.
pub fn isolate_network() -> bool {
    isolate(&["--net"])
}

/// As [`isolate_network`], with a mount namespace.
pub fn isolate_mounts() -> bool {
    isolate(&["--mount"])
}

/// As [`isolate_network`], with a mount namespace too.
pub fn isolate_network_and_mounts() -> bool {
    isolate(&["--net", "--mount"])
}

fn isolate(namespaces: &[&str]) -> bool {
    const ISOLATED: &str = "TEST_ISOLATED";
    if std::env::var(ISOLATED).is_ok_and(|entered| entered == namespaces.concat()) {
        if namespaces.contains(&"--net") {
            output(Command::new("ip").args(["link", "set", "lo", "up"]));
        }
        return true;
    }

    let mut test = Command::new("unshare");
    if !rustix::process::getuid().is_root() {
        test.arg("--map-root-user");
    }
    test.args(namespaces).arg(std::env::current_exe().expect("this test has a path"));
    test.env(ISOLATED, namespaces.concat()).args(["--nocapture", "--include-ignored", "--exact"]);
    let thread = std::thread::current();
    let report = output(test.arg(thread.name().expect("a test has a name")));
    assert!(report.contains(" 1 passed;"), "{report}");
    print!("{report}");
    false
}

/// Starts `gantry up`.
pub fn up(
    manifest: &Path,
    data: &Path,
    offset: u16,
    environment: Environment<'_>,
    arguments: &[String],
) -> Child {
    environment
        .command()
        .args(["up".as_ref(), manifest.as_os_str(), "--data".as_ref(), data.as_os_str()])
        .args(["--port-offset", &offset.to_string()])
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("gantry starts")
}

/// Environment in which a server process starts.
#[derive(Clone, Copy, Debug)]
pub enum Environment<'a> {
    /// The environment of the test process.
    Inherited,
    /// Mounts a private tmpfs of this many MiB on the directory.
    SmallDisk(&'a Path, u32),
    /// Shows it the memory limit of a container with this many bytes, which nothing enforces.
    ApparentMemory(u64),
    /// Sets a soft limit on open files.
    FileLimit(u32),
    /// A wall clock that is off by the seconds in this file, such as `+60`; needs libfaketime.
    FakeClock(&'a Path),
    /// The `gantry` of another release.
    Release(&'a Path),
}

impl Environment<'_> {
    fn command(self) -> Command {
        match self {
            Environment::Inherited => Command::new(gantry()),
            Environment::Release(program) => Command::new(program),
            Environment::SmallDisk(dir, size) => on_small_disk(dir, size),
            Environment::ApparentMemory(bytes) => with_apparent_memory(bytes),
            Environment::FakeClock(file) => with_clock(file),
            Environment::FileLimit(files) => {
                let mut command = Command::new("sh");
                command.args(["-c", &format!("ulimit -S -n {files} && exec \"$@\""), "sh"]).arg(gantry());
                command
            }
        }
    }
}

/// Starts one member (`namesrv`, `broker` or `controller`) with a configuration file. It exits when its standard input
/// closes. Its output is appended to `log`.
pub fn member(role: &str, config: &Path, environment: Environment<'_>, log: &Path) -> Child {
    let mut command = environment.command();
    command.args(["member", role, "--config"]).arg(config);
    spawn_with_log(&mut command, log)
}

/// Starts a server as [`member`] does, or the binary that `GANTRY_GATEWAY` or `GANTRY_BROKER` names for its role.
pub fn measured(role: &str, config: &Path, log: &Path) -> Child {
    match std::env::var_os(format!("GANTRY_{}", role.to_uppercase())) {
        Some(binary) => spawn_with_log(Command::new(binary).arg("--config").arg(config), log),
        None => member(role, config, Environment::Inherited, log),
    }
}

/// Starts a command with piped standard input and appends its output to `log`.
pub fn spawn_with_log(command: &mut Command, log: &Path) -> Child {
    let log = OpenOptions::new().create(true).append(true).open(log).expect("the test directory is writable");
    let copy = log.try_clone().expect("a second handle of an open file");
    command.stdin(Stdio::piped()).stdout(copy).stderr(log).spawn().expect("the program starts")
}

/// Returns a command that mounts a tmpfs for itself alone and then becomes the program given as its arguments.
fn with_tmpfs(directory: &Path, size_mib: u32) -> Command {
    let mut command = Command::new("unshare");
    if !rustix::process::getuid().is_root() {
        command.args(["--user", "--map-root-user"]);
    }
    let script = format!("mount -t tmpfs -o size={size_mib}m tmpfs '{}' && exec \"$@\"", directory.display());
    command.args(["--mount", "sh", "-c", &script, "sh"]);
    command
}

/// Returns a command that runs `gantry` with a private tmpfs, which is unmounted when it exits.
fn on_small_disk(dir: &Path, size: u32) -> Command {
    let mut command = with_tmpfs(dir, size);
    command.arg(gantry());
    command
}

/// Returns a command that runs `gantry` with private copies of the files that hold a memory limit in cgroup v1 and v2.
fn with_apparent_memory(bytes: u64) -> Command {
    const ROOT: &str = "/sys/fs/cgroup";
    let files = format!("{ROOT}/memory.max {ROOT}/memory/memory.limit_in_bytes");
    let script = format!("mkdir {ROOT}/memory && echo {bytes} | tee {files} >/dev/null && exec \"$@\"");

    let mut command = with_tmpfs(Path::new(ROOT), 1);
    command.args(["sh", "-c", &script, "sh"]).arg(gantry());
    command
}

/// Returns the path of libfaketime. The command `faketime` only locates it: that would run a program as its child, out of
/// the reach of signals.
pub fn faketime_library() -> String {
    // `faketime` fails if /dev/shm has a semaphore with its process id, and every killed user of the library leaves one.
    let mut faketime = with_tmpfs(Path::new("/dev/shm"), 1);
    let output = faketime.args(["faketime", "-m", "-f", "+0", "printenv", "LD_PRELOAD"]).output();
    let output = output.expect("unshare starts");
    assert!(output.status.success(), "faketime, which tests/setup installs, failed: {output:?}");
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

fn with_clock(file: &Path) -> Command {
    let mut command = Command::new(gantry());
    command.env("LD_PRELOAD", faketime_library());
    command.env("FAKETIME_TIMESTAMP_FILE", file);
    command.envs([("FAKETIME_NO_CACHE", "1"), ("FAKETIME_DONT_FAKE_MONOTONIC", "1"), ("NO_FAKE_STAT", "1")]);
    command
}
