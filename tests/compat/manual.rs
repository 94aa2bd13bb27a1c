//! Runs the commands that the manual shows, and checks that its code is that of the examples, which those commands run.
//!
//! `manual/transcript.rs` defines how a page shows commands and their output.

mod session;
pub mod transcript;

use std::fs;
use std::path::{Path, PathBuf};

use session::run_isolated;
use transcript::blocks;

/// The files and directories whose code a page may show. Those under `tests/` run in `sdks.rs` and `jms.rs`.
const SOURCES: &[&str] = &[
    "examples/go",
    "examples/java",
    "examples/java-grpc",
    "examples/spring-boot",
    "tests/compat/jms/src/Example.java",
    "tests/compat/sdks",
];

/// The pages whose commands need only the quickstart cluster with the topic `Orders`.
const FEATURE_PAGES: &[&str] = &[
    "docs/develop/delayed-messages.md",
    "docs/develop/lite-topics.md",
    "docs/develop/mqtt.md",
    "docs/develop/pop.md",
];

#[test]
fn the_tutorial_works_as_shown() {
    run_isolated("java", &["docs/start/tutorial.md"]);
}

#[test]
fn the_messaging_features_work_as_shown() {
    run_isolated("java", &[&["examples/java/README.md"], FEATURE_PAGES].concat());
}

#[test]
fn spring_boot_works_as_shown() {
    run_isolated("spring-boot", &["docs/develop/spring-boot.md"]);
}

#[test]
fn the_go_client_works_as_shown() {
    run_isolated("go", &["docs/develop/go.md"]);
}

#[test]
fn the_grpc_sdk_for_java_works_as_shown() {
    run_isolated("java-grpc", &["docs/develop/grpc-sdks.md"]);
}

#[test]
fn shown_code_is_an_excerpt_of_an_example() {
    let sources: Vec<String> =
        SOURCES.iter().flat_map(|path| files(&root().join(path))).map(|file| read(&file)).collect();
    let mut pages = files(&root().join("docs/develop"));
    pages.push(root().join("docs/start/tutorial.md"));
    let mut checked = 0;
    for path in pages {
        let page = read(&path);
        for (_, code) in blocks(&page).filter(|(language, _)| !["console", "bash", "text"].contains(language))
        {
            let is_there = sources.iter().any(|source| contains_indented(source, code));
            assert!(is_there, "{} shows code that no example has:\n{code}", path.display());
            checked += 1;
        }
    }
    assert!(checked >= 20, "{checked}");
}

#[test]
fn every_page_with_commands_and_output_is_run() {
    let own_tests = ["spring-boot.md", "go.md", "grpc-sdks.md"];
    for path in files(&root().join("docs/develop")) {
        let is_run = FEATURE_PAGES.iter().chain(&own_tests).any(|page| path.ends_with(page));
        assert_eq!(read(&path).contains("```console"), is_run, "{}", path.display());
    }
}

/// Returns whether `source` has the lines of `excerpt` in a row, all indented by the same amount.
fn contains_indented(source: &str, excerpt: &str) -> bool {
    let source = format!("\n{source}");
    (0..=16).any(|indent| {
        let lines = excerpt.lines().map(|line| format!("{:indent$}{line}", "").trim_end().to_owned() + "\n");
        source.contains(&format!("\n{}", lines.collect::<String>()))
    })
}

/// Returns the files at or below a path, without what a reader has built or stored there.
fn files(path: &Path) -> Vec<PathBuf> {
    if path.is_file() {
        return vec![path.to_owned()];
    }
    let entries = fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path());
    let outputs = ["target", "data", "node_modules", "__pycache__", "go/example"];
    entries
        .filter(|path| !outputs.iter().any(|name| path.ends_with(name)))
        .flat_map(|path| files(&path))
        .collect()
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("read {}: {error}", path.display()))
}
