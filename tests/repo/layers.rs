//! Enforces the layering: allowed dependencies between crates, where third-party crates may be used, and what pure
//! crates must avoid. Changing a table below is a design change.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Every workspace crate and the workspace crates it may depend on. `*` allows all.
const ALLOWED_DEPENDENCIES: &[(&str, &[&str])] = &[
    ("protocol", &[]),
    ("queue-list", &[]),
    ("tls", &[]),
    ("network-proxy", &[]),
    ("settings", &[]),
    ("daemon", &["settings", "protocol", "access", "tls", "remoting"]),
    ("manifest", &["settings"]),
    ("access", &["protocol"]),
    ("remoting", &["protocol", "tls"]),
    ("store", &["protocol"]),
    ("planner", &["protocol", "manifest", "queue-list"]),
    ("client", &["protocol", "queue-list", "remoting"]),
    ("admin", &["protocol", "manifest", "planner", "client"]),
    ("replication", &["protocol", "tls", "remoting", "store"]),
    ("namesrv", &["settings", "protocol", "queue-list", "access", "remoting", "daemon"]),
    ("controller", &["settings", "protocol", "access", "remoting", "daemon"]),
    ("archive", &["settings", "protocol", "access", "tls", "network-proxy"]),
    (
        "broker",
        &[
            "settings",
            "protocol",
            "queue-list",
            "access",
            "remoting",
            "store",
            "replication",
            "archive",
            "relay",
            "client",
            "daemon",
        ],
    ),
    ("relay", &["settings", "remoting", "daemon"]),
    ("frontend", &["settings", "protocol", "queue-list", "access", "remoting", "daemon"]),
    ("proxy", &["settings", "protocol", "access", "tls", "remoting", "client", "frontend", "daemon"]),
    ("gateway", &["settings", "protocol", "access", "tls", "remoting", "client", "frontend", "daemon"]),
    ("members", &["protocol", "queue-list", "planner", "client", "admin"]),
    (
        "console",
        &["protocol", "access", "remoting", "manifest", "planner", "client", "admin", "members", "daemon"],
    ),
    ("kubeconfig", &["network-proxy"]),
    ("operator", &["manifest", "planner", "client", "members", "daemon", "kubeconfig"]),
    (
        "local",
        &[
            "manifest",
            "planner",
            "client",
            "members",
            "namesrv",
            "controller",
            "broker",
            "proxy",
            "gateway",
            "daemon",
        ],
    ),
    ("bench", &["protocol", "tls", "client", "admin", "local"]),
    (
        "cli",
        &[
            "manifest",
            "planner",
            "protocol",
            "queue-list",
            "client",
            "admin",
            "store",
            "members",
            "console",
            "daemon",
            "local",
            "archive",
            "bench",
            "kubeconfig",
        ],
    ),
    ("testkit", &[]),
    ("tests", &["*"]),
];

/// Third-party crates that only the listed crates may use. A trailing `*` is a wildcard.
const RESTRICTED_CRATES: &[(&str, &[&str])] = &[
    ("kube", &["operator", "cli", "kubeconfig", "manifest"]),
    ("kube-cel", &["manifest", "operator"]),
    ("kube-*", &["operator", "cli"]),
    ("k8s-openapi", &["operator", "cli", "manifest", "planner"]),
    ("openraft*", &["controller"]),
    ("redb", &["controller"]),
    ("prost*", &["proxy"]),
    ("mqtt-proto", &["gateway", "tests"]),
    ("axum", &["daemon", "testkit"]),
    ("maud", &["console"]),
    ("serde-saphyr", &["manifest", "testkit", "tests"]),
    ("socket2", &["tls"]),
    ("clap", &["cli", "bench", "broker", "controller", "proxy", "operator", "daemon"]),
    ("mimalloc", &["cli", "namesrv", "broker", "controller", "proxy", "gateway", "operator"]),
    ("libmimalloc-sys", &["store"]),
    (
        "anyhow",
        &[
            "cli",
            "local",
            "bench",
            "tests",
            "namesrv",
            "broker",
            "controller",
            "proxy",
            "gateway",
            "operator",
            "daemon",
        ],
    ),
];

/// Crates without I/O, clock, randomness or async. The next two tables list the dependencies and APIs they must not
/// use.
const PURE: &[&str] = &["protocol", "queue-list", "access", "settings", "manifest", "planner"];
const IMPURE_CRATES: &[&str] =
    &["tokio*", "futures", "rustix", "socket2", "hyper*", "rand", "parking_lot", "tracing*"];
const IMPURE_WORDS: &[&str] = &[
    "std::fs",
    "TcpStream",
    "TcpListener",
    "UdpSocket",
    "ToSocketAddrs",
    "std::thread",
    "std::process",
    "std::env",
    "SystemTime::now",
    "Instant::now",
    "async fn",
];

/// Every crate may use it, in its tests only.
const TESTKIT: &str = "testkit";

/// The one crate that may hold `unsafe`.
const UNSAFE_CRATE: &str = "store";

#[test]
fn programs_are_at_the_root_and_libraries_in_crates() {
    let known: BTreeSet<&str> = ALLOWED_DEPENDENCIES.iter().map(|(name, _)| *name).collect();
    for member in workspace() {
        assert!(known.contains(member.name.as_str()), "{} has no line in ALLOWED_DEPENDENCIES", member.name);
        let parent = if member.has_program || member.name == "tests" {
            root()
        } else if member.name == "local" {
            // It depends on the servers, which nothing in `crates` may do.
            root().join("cli")
        } else {
            root().join("crates")
        };
        assert_eq!(member.dir, parent.join(&member.name), "{} lives elsewhere", member.name);
        // `cargo install --git URL gantry` finds the command by its package.
        let package = if member.name == "cli" { "gantry" } else { &member.name };
        assert_eq!(member.package, package, "the package in {} has another name", member.name);
    }
}

/// `test = false` on a crate's only target would silently drop its unit tests.
#[test]
fn the_unit_tests_of_every_crate_are_built() {
    let dropped = workspace().into_iter().filter(|member| !member.has_unit_tests).map(|member| member.name);
    assert_eq!(Vec::from_iter(dropped), Vec::<String>::new());
}

/// `cargo test` builds a package's program only for an integration test of that package. Without one, the tests of other
/// packages would find no program, or the one of an earlier build.
#[test]
fn the_program_of_every_crate_is_built() {
    let unbuilt =
        workspace().into_iter().filter(|member| member.has_program && !member.has_integration_tests);
    assert_eq!(Vec::from_iter(unbuilt.map(|member| member.name)), Vec::<String>::new());
}

#[test]
fn crates_use_only_allowed_dependencies() {
    assert_eq!(
        forbidden_dependencies(&workspace()),
        Vec::<String>::new(),
        "dependencies that the design does not allow"
    );
}

#[test]
fn detects_sideways_and_upward_dependencies() {
    let members = [
        fake_member("broker", &["protocol", "access", "namesrv"]),
        fake_member("protocol", &["store", "serde"]),
        fake_member("namesrv", &["protocol"]),
        fake_member("store", &["testkit"]),
        fake_member("testkit", &[]),
    ];
    assert_eq!(
        forbidden_dependencies(&members),
        ["broker -> namesrv", "protocol -> store", "store -> testkit"]
    );
}

#[test]
fn the_table_itself_has_no_cycle() {
    let allowed: BTreeMap<&str, &[&str]> = ALLOWED_DEPENDENCIES.iter().copied().collect();
    let mut placed = BTreeSet::from(["*"]);
    while placed.len() <= allowed.len() {
        let next: Vec<&str> = allowed
            .iter()
            .filter(|(name, to)| !placed.contains(*name) && to.iter().all(|name| placed.contains(name)))
            .map(|(name, _)| *name)
            .collect();
        assert!(!next.is_empty(), "only these can be ordered: {placed:?}");
        placed.extend(next);
    }
}

#[test]
fn restricted_crates_are_used_only_where_allowed() {
    assert_eq!(
        misplaced_restricted_crates(&workspace()),
        Vec::<String>::new(),
        "restricted crates used where they are not allowed"
    );
}

#[test]
fn detects_misplaced_restricted_crate() {
    let members =
        [fake_member("broker", &["kube-runtime", "bytes"]), fake_member("manifest", &["kube", "anyhow"])];
    assert_eq!(misplaced_restricted_crates(&members), ["broker -> kube-runtime", "manifest -> anyhow"]);
}

#[test]
fn pure_crates_use_no_files_sockets_or_clocks() {
    let mut wrong = Vec::new();
    for member in workspace().iter().filter(|member| PURE.contains(&member.name.as_str())) {
        for dependency in &member.shipped_dependencies {
            if IMPURE_CRATES.iter().any(|pattern| matches(pattern, dependency)) {
                wrong.push(format!("{} -> {dependency}", member.name));
            }
        }
        for (path, line, text) in product_code(&member.dir) {
            for word in IMPURE_WORDS.iter().filter(|word| text.contains(**word)) {
                wrong.push(format!("{}:{line}: {word}", path.display()));
            }
        }
    }
    assert_eq!(wrong, Vec::<String>::new(), "a pure crate reaches outside");
}

#[test]
fn only_the_store_may_use_unsafe() {
    let mut wrong = Vec::new();
    for member in workspace() {
        let manifest = fs::read_to_string(member.dir.join("Cargo.toml")).unwrap();
        if !manifest.contains("[lints]\nworkspace = true") {
            wrong.push(format!("{}: Cargo.toml does not take the workspace's lints", member.name));
        }
        if member.name == UNSAFE_CRATE {
            continue;
        }
        for path in rust_files(&member.dir) {
            // Split so that this file does not match itself.
            let lifted = concat!("(unsafe", "_code)");
            if fs::read_to_string(&path).unwrap().contains(lifted) {
                wrong.push(format!("{}: lifts the lint", path.display()));
            }
        }
    }
    let lint = fs::read_to_string(root().join("Cargo.toml")).unwrap();
    assert!(lint.contains("unsafe_code = \"deny\"") || lint.contains("unsafe_code = \"forbid\""));
    assert_eq!(wrong, Vec::<String>::new(), "places where unsafe code could hide");
}

#[test]
fn no_file_or_module_is_called_common_or_util() {
    let vague = ["common", "util", "utils", "misc", "manager", "impl", "helpers"];
    let mut wrong = Vec::new();
    for member in workspace() {
        for path in rust_files(&member.dir) {
            let inside = path.strip_prefix(&member.dir).unwrap().with_extension("");
            if inside.iter().any(|part| vague.contains(&part.to_str().unwrap())) {
                wrong.push(path.display().to_string());
            }
        }
    }
    assert_eq!(wrong, Vec::<String>::new(), "names that say nothing");
}

fn forbidden_dependencies(members: &[Member]) -> Vec<String> {
    let allowed: BTreeMap<&str, &[&str]> = ALLOWED_DEPENDENCIES.iter().copied().collect();
    let ours: BTreeSet<&str> = members.iter().map(|member| member.name.as_str()).collect();
    let mut wrong = Vec::new();
    for member in members {
        let to = allowed.get(member.name.as_str()).copied().unwrap_or_default();
        for dependency in member.dependencies.iter().filter(|name| ours.contains(name.as_str())) {
            // A crate names itself to enable its `testing` feature in its own tests.
            let is_helper = dependency == TESTKIT || *dependency == member.name;
            let is_for_tests = is_helper && !member.shipped_dependencies.contains(dependency);
            if !is_for_tests && !to.contains(&"*") && !to.contains(&dependency.as_str()) {
                wrong.push(format!("{} -> {dependency}", member.name));
            }
        }
    }
    wrong
}

fn misplaced_restricted_crates(members: &[Member]) -> Vec<String> {
    let mut wrong = Vec::new();
    for member in members {
        for dependency in &member.dependencies {
            let home = RESTRICTED_CRATES.iter().find(|(pattern, _)| matches(pattern, dependency));
            if home.is_some_and(|(_, homes)| !homes.contains(&member.name.as_str())) {
                wrong.push(format!("{} -> {dependency}", member.name));
            }
        }
    }
    wrong
}

pub struct Member {
    /// Name of the crate's directory.
    pub name: String,
    package: String,
    pub dir: PathBuf,
    /// Normal, build and dev dependencies.
    dependencies: BTreeSet<String>,
    /// Normal and build dependencies.
    pub shipped_dependencies: BTreeSet<String>,
    /// Whether its library, or its program where it has no library, is built as a test.
    has_unit_tests: bool,
    has_integration_tests: bool,
    has_program: bool,
}

/// The members of the workspace as their `Cargo.toml` files declare them, except `features`, which has no code.
pub fn workspace() -> Vec<Member> {
    let cargo = std::env::var("CARGO").unwrap_or_else(|_| "cargo".into());
    let output = Command::new(cargo)
        .args(["metadata", "--no-deps", "--format-version=1"])
        .current_dir(root())
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let packages = metadata["packages"].as_array().unwrap();
    packages.iter().filter(|package| package["name"] != "features").map(member).collect()
}

fn member(package: &serde_json::Value) -> Member {
    let names = |shipped_only: bool| {
        package["dependencies"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|dependency| !shipped_only || dependency["kind"] != "dev")
            .map(|dependency| dependency["name"].as_str().unwrap().to_string())
            .collect()
    };
    let target =
        |kind: &str| package["targets"].as_array().unwrap().iter().find(|target| target["kind"][0] == kind);
    let dir = Path::new(package["manifest_path"].as_str().unwrap()).parent().unwrap();
    Member {
        name: dir.file_name().unwrap().to_str().unwrap().to_string(),
        package: package["name"].as_str().unwrap().to_string(),
        dir: dir.to_path_buf(),
        dependencies: names(false),
        shipped_dependencies: names(true),
        has_unit_tests: target("lib").or(target("bin")).unwrap()["test"] == true,
        has_integration_tests: target("test").is_some(),
        has_program: target("bin").is_some(),
    }
}

fn fake_member(name: &str, dependencies: &[&str]) -> Member {
    let dependencies: BTreeSet<String> = dependencies.iter().map(|name| name.to_string()).collect();
    let shipped_dependencies = dependencies.clone();
    Member {
        name: name.into(),
        package: name.into(),
        dir: PathBuf::new(),
        dependencies,
        shipped_dependencies,
        has_unit_tests: true,
        has_integration_tests: false,
        has_program: false,
    }
}

pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().to_path_buf()
}

fn matches(pattern: &str, name: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some(start) => name.starts_with(start),
        None => name == pattern,
    }
}

pub fn rust_files(dir: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut dirs = vec![dir.to_path_buf()];
    while let Some(dir) = dirs.pop() {
        for entry in fs::read_dir(&dir).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                dirs.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                files.push(path);
            }
        }
    }
    files.sort();
    files
}

/// Lines of code under `src`, without comments and without what follows the first `#[cfg(test)]` of a file.
fn product_code(dir: &Path) -> Vec<(PathBuf, usize, String)> {
    let mut lines = Vec::new();
    for path in rust_files(&dir.join("src")) {
        let text = fs::read_to_string(&path).unwrap();
        for (index, line) in text.lines().enumerate() {
            if line.trim_start().starts_with("#[cfg(test)]") {
                break;
            }
            let code = line.split("//").next().unwrap_or_default();
            lines.push((path.clone(), index + 1, code.to_string()));
        }
    }
    lines
}
