//! Enforces the layering: allowed dependencies between crates, where third-party crates may be used, and what pure
//! crates must avoid. Changing a table below is a design change.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Every workspace crate and the workspace crates it may depend on. `*` allows all.
const ARROWS: &[(&str, &[&str])] = &[
    ("protocol", &[]),
    ("tls", &[]),
    ("daemon", &["protocol", "access", "tls"]),
    ("manifest", &[]),
    ("access", &["protocol"]),
    ("remoting", &["protocol", "tls"]),
    ("store", &["protocol"]),
    ("planner", &["manifest"]),
    ("client", &["protocol", "remoting"]),
    ("replication", &["protocol", "tls", "store"]),
    ("namesrv", &["protocol", "access", "remoting", "daemon"]),
    ("controller", &["protocol", "access", "remoting", "daemon"]),
    ("broker", &["protocol", "access", "remoting", "store", "replication", "client", "daemon"]),
    ("frontend", &["protocol", "access", "remoting", "daemon"]),
    ("proxy", &["protocol", "access", "tls", "remoting", "client", "frontend", "daemon"]),
    ("gateway", &["protocol", "access", "tls", "remoting", "client", "frontend", "daemon"]),
    ("members", &["protocol", "planner", "client"]),
    ("console", &["protocol", "access", "manifest", "planner", "client", "members", "daemon"]),
    ("operator", &["manifest", "planner", "client", "members", "daemon"]),
    (
        "local",
        &["manifest", "planner", "members", "namesrv", "controller", "broker", "proxy", "gateway", "daemon"],
    ),
    ("bench", &["protocol", "tls", "client", "local"]),
    (
        "cli",
        &[
            "manifest", "planner", "protocol", "client", "store", "members", "console", "daemon", "local",
            "bench",
        ],
    ),
    ("testkit", &[]),
    ("tests", &["*"]),
];

/// Third-party crates that only the listed crates may use. A trailing `*` is a wildcard.
const HOMES: &[(&str, &[&str])] = &[
    ("kube", &["operator", "cli", "manifest"]),
    ("kube-cel", &["manifest", "operator"]),
    ("kube-*", &["operator", "cli"]),
    ("k8s-openapi", &["operator", "cli", "manifest", "planner"]),
    ("openraft*", &["controller"]),
    ("redb", &["controller"]),
    ("tonic*", &["proxy"]),
    ("prost*", &["proxy"]),
    ("mqtt-proto", &["gateway", "tests"]),
    ("axum", &["daemon", "operator"]),
    ("maud", &["console"]),
    ("serde-saphyr", &["manifest"]),
    ("socket2", &["remoting", "bench"]),
    ("clap", &["cli", "bench", "namesrv", "broker", "controller", "proxy", "gateway", "operator", "daemon"]),
    ("mimalloc", &["cli", "namesrv", "broker", "controller", "proxy", "gateway", "operator"]),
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

/// Crates without I/O, clock, randomness and async, and what none of them may depend on or say.
const PURE: &[&str] = &["protocol", "access", "manifest", "planner"];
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
const UNSAFE_HOME: &str = "store";

#[test]
fn every_crate_has_its_line_in_the_table_and_its_folder_at_the_root() {
    let known: BTreeSet<&str> = ARROWS.iter().map(|(name, _)| *name).collect();
    for member in workspace() {
        assert!(known.contains(member.name.as_str()), "{} has no line in ARROWS", member.name);
        let parent = if member.name == TESTKIT { root().join("crates") } else { root() };
        assert_eq!(member.folder, parent.join(&member.name), "{} lives elsewhere", member.name);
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
fn arrows_between_crates_point_down() {
    assert_eq!(wrong_arrows(&workspace()), Vec::<String>::new(), "arrows that the design does not have");
}

#[test]
fn an_arrow_from_server_to_server_or_up_is_found() {
    let members = [
        invented("broker", &["protocol", "access", "namesrv"]),
        invented("protocol", &["store", "serde"]),
        invented("namesrv", &["protocol"]),
        invented("store", &["testkit"]),
        invented("testkit", &[]),
    ];
    assert_eq!(wrong_arrows(&members), ["broker -> namesrv", "protocol -> store", "store -> testkit"]);
}

#[test]
fn the_table_itself_has_no_cycle() {
    let allowed: BTreeMap<&str, &[&str]> = ARROWS.iter().copied().collect();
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
fn outside_crates_stay_in_their_homes() {
    assert_eq!(away_from_home(&workspace()), Vec::<String>::new(), "outside crates away from home");
}

#[test]
fn an_outside_crate_away_from_home_is_found() {
    let members = [invented("broker", &["kube-runtime", "bytes"]), invented("manifest", &["kube", "anyhow"])];
    assert_eq!(away_from_home(&members), ["broker -> kube-runtime", "manifest -> anyhow"]);
}

#[test]
fn pure_crates_know_neither_files_nor_sockets_nor_the_time() {
    let mut wrong = Vec::new();
    for member in workspace().iter().filter(|member| PURE.contains(&member.name.as_str())) {
        for dependency in &member.shipped_dependencies {
            if IMPURE_CRATES.iter().any(|pattern| matches(pattern, dependency)) {
                wrong.push(format!("{} -> {dependency}", member.name));
            }
        }
        for (path, line, text) in product_code(&member.folder) {
            for word in IMPURE_WORDS.iter().filter(|word| text.contains(**word)) {
                wrong.push(format!("{}:{line}: {word}", path.display()));
            }
        }
    }
    assert_eq!(wrong, Vec::<String>::new(), "a pure crate reaches outside");
}

#[test]
fn unsafe_stands_only_in_the_store() {
    let mut wrong = Vec::new();
    for member in workspace() {
        let manifest = fs::read_to_string(member.folder.join("Cargo.toml")).unwrap();
        if !manifest.contains("[lints]\nworkspace = true") {
            wrong.push(format!("{}: Cargo.toml does not take the workspace's lints", member.name));
        }
        if member.name == UNSAFE_HOME {
            continue;
        }
        for path in rust_files(&member.folder) {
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
        for path in rust_files(&member.folder) {
            let inside = path.strip_prefix(&member.folder).unwrap().with_extension("");
            if inside.iter().any(|part| vague.contains(&part.to_str().unwrap())) {
                wrong.push(path.display().to_string());
            }
        }
    }
    assert_eq!(wrong, Vec::<String>::new(), "names that say nothing");
}

fn wrong_arrows(members: &[Member]) -> Vec<String> {
    let allowed: BTreeMap<&str, &[&str]> = ARROWS.iter().copied().collect();
    let ours: BTreeSet<&str> = members.iter().map(|member| member.name.as_str()).collect();
    let mut wrong = Vec::new();
    for member in members {
        let to = allowed.get(member.name.as_str()).copied().unwrap_or_default();
        for dependency in member.dependencies.iter().filter(|name| ours.contains(name.as_str())) {
            let is_for_tests = dependency == TESTKIT && !member.shipped_dependencies.contains(dependency);
            if !is_for_tests && !to.contains(&"*") && !to.contains(&dependency.as_str()) {
                wrong.push(format!("{} -> {dependency}", member.name));
            }
        }
    }
    wrong
}

fn away_from_home(members: &[Member]) -> Vec<String> {
    let mut wrong = Vec::new();
    for member in members {
        for dependency in &member.dependencies {
            let home = HOMES.iter().find(|(pattern, _)| matches(pattern, dependency));
            if home.is_some_and(|(_, homes)| !homes.contains(&member.name.as_str())) {
                wrong.push(format!("{} -> {dependency}", member.name));
            }
        }
    }
    wrong
}

struct Member {
    /// That of its folder.
    name: String,
    package: String,
    folder: PathBuf,
    /// Normal, build and dev dependencies.
    dependencies: BTreeSet<String>,
    /// Without those of tests.
    shipped_dependencies: BTreeSet<String>,
    /// Whether its library, or its program where it has no library, is built as a test.
    has_unit_tests: bool,
    has_integration_tests: bool,
    has_program: bool,
}

/// The members of the workspace as their `Cargo.toml` files declare them.
fn workspace() -> Vec<Member> {
    let cargo = std::env::var("CARGO").unwrap_or_else(|_| "cargo".into());
    let output = Command::new(cargo)
        .args(["metadata", "--no-deps", "--format-version=1"])
        .current_dir(root())
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    metadata["packages"].as_array().unwrap().iter().map(member).collect()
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
    let folder = Path::new(package["manifest_path"].as_str().unwrap()).parent().unwrap();
    Member {
        name: folder.file_name().unwrap().to_str().unwrap().to_string(),
        package: package["name"].as_str().unwrap().to_string(),
        folder: folder.to_path_buf(),
        dependencies: names(false),
        shipped_dependencies: names(true),
        has_unit_tests: target("lib").or(target("bin")).unwrap()["test"] == true,
        has_integration_tests: target("test").is_some(),
        has_program: target("bin").is_some(),
    }
}

fn invented(name: &str, dependencies: &[&str]) -> Member {
    let dependencies: BTreeSet<String> = dependencies.iter().map(|name| name.to_string()).collect();
    let shipped_dependencies = dependencies.clone();
    Member {
        name: name.into(),
        package: name.into(),
        folder: PathBuf::new(),
        dependencies,
        shipped_dependencies,
        has_unit_tests: true,
        has_integration_tests: false,
        has_program: false,
    }
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().to_path_buf()
}

fn matches(pattern: &str, name: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some(start) => name.starts_with(start),
        None => name == pattern,
    }
}

fn rust_files(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut folders = vec![folder.to_path_buf()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                files.push(path);
            }
        }
    }
    files.sort();
    files
}

/// Lines of code under `src`, without comments and without what follows the first `#[cfg(test)]` of a file.
fn product_code(folder: &Path) -> Vec<(PathBuf, usize, String)> {
    let mut lines = Vec::new();
    for path in rust_files(&folder.join("src")) {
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
