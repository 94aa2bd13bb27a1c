//! Keeps the pages that users read reachable and in the standard terms.

use std::fs;

use crate::docs::files;
use crate::layers::root;

/// Words that contributors may use, but that users would not search for; with what to write instead.
const INTERNAL_TERMS: &[(&str, &str)] = &[
    ("documents", "custom resources"),
    ("folder", "directory"),
    ("give up", "move to the dead-letter queue, or discard"),
    ("goes on", "continues"),
    ("inner user", "internal user"),
    ("member", "broker, replica, server or pod"),
    ("members", "brokers, replicas, servers or pods"),
    ("nobody", "the name of the actor"),
    ("rights", "permissions"),
    ("somebody", "the name of the actor"),
    ("takes no messages", "is read-only, rejects sends"),
    ("verdict", "commit or rollback"),
];

/// Returns the path and text of each English page outside `internals/`.
fn user_pages() -> Vec<(String, String)> {
    let is_page = |file: &String| file.ends_with(".md") && (file.starts_with("docs/") || !file.contains('/'));
    let is_other = |file: &String| {
        ["docs/internals/", "docs/zh/", "README.zh"].iter().any(|start| file.starts_with(start))
    };
    let pages = files().into_iter().filter(|file| is_page(file) && !is_other(file));
    pages.map(|file| (file.clone(), fs::read_to_string(root().join(file)).unwrap())).collect()
}

/// Returns the lines of a page in lower case, without code, paths and the name of the command `gantry access rights`.
fn prose(page: &str) -> impl Iterator<Item = String> {
    page.split("```").step_by(2).flat_map(str::lines).map(|line| {
        let text = Vec::from_iter(line.split('`').step_by(2)).join(" ").replace("access rights", "");
        Vec::from_iter(text.split([' ', '(']).filter(|word| !word.contains('/'))).join(" ").to_lowercase()
    })
}

/// Returns the first word of each second-level heading: `Unreleased` and the versions.
fn changelog_sections() -> Vec<String> {
    let changelog = fs::read_to_string(root().join("CHANGELOG.md")).unwrap();
    let headings = changelog.lines().filter_map(|line| line.strip_prefix("## ")?.split(' ').next());
    headings.map(str::to_owned).collect()
}

fn code_blocks(path: &str) -> Vec<String> {
    let page = fs::read_to_string(root().join(path)).unwrap();
    page.split("```").skip(1).step_by(2).map(str::to_owned).collect()
}

#[test]
fn user_pages_use_the_terms_that_users_search_for() {
    let mut found = Vec::new();
    for (path, page) in user_pages() {
        for line in prose(&page) {
            let words = format!(" {} ", line.replace(|letter: char| !letter.is_alphanumeric(), " "));
            let terms = INTERNAL_TERMS.iter().filter(|(term, _)| words.contains(&format!(" {term} ")));
            found.extend(
                terms.map(|(term, instead)| format!("{path}: `{term}`; write: {instead}; in: {line}")),
            );
        }
    }
    assert_eq!(found, Vec::<String>::new());
}

/// A page that says what another version does is wrong after the next release. The current version may be in commands.
#[test]
fn only_the_changelog_speaks_of_earlier_versions() {
    let mut earlier = changelog_sections();
    earlier.retain(|version| version != env!("CARGO_PKG_VERSION"));
    let is_version = |word: &str| earlier.iter().any(|version| version == word.trim_end_matches('.'));

    let mut found = Vec::new();
    for (path, page) in user_pages().into_iter().filter(|(path, _)| path != "CHANGELOG.md") {
        let names_version = |line: &String| {
            line.split(|letter: char| !letter.is_ascii_digit() && letter != '.').any(is_version)
        };
        found.extend(prose(&page).filter(names_version).map(|line| format!("{path}: {line}")));
    }
    assert_eq!(found, Vec::<String>::new());
}

#[test]
fn the_changelog_starts_with_unreleased_changes_and_has_this_version() {
    assert_eq!(changelog_sections()[..2], ["Unreleased", env!("CARGO_PKG_VERSION")]);
}

#[test]
fn the_contents_list_every_page() {
    let contents = fs::read_to_string(root().join("docs/README.md")).unwrap();
    let pages =
        user_pages().into_iter().filter_map(|(path, _)| path.strip_prefix("docs/").map(str::to_owned));
    let missing = pages.filter(|page| page != "README.md" && !contents.contains(&format!("{page})")));
    assert_eq!(Vec::from_iter(missing), Vec::<String>::new());
}

/// Only the English tutorial's commands are run.
#[test]
fn the_chinese_tutorial_has_the_commands_and_output_of_the_english_one() {
    assert_eq!(code_blocks("docs/zh/tutorial.md"), code_blocks("docs/start/tutorial.md"));
}

#[test]
fn examples_name_the_development_image_of_this_version() {
    let image = format!("gantry-dev:{}", env!("CARGO_PKG_VERSION"));
    for path in
        ["compose.yaml", "docs/start/docker.md", "examples/testcontainers/src/test/java/OrdersTest.java"]
    {
        let text = fs::read_to_string(root().join(path)).unwrap();
        assert!(text.contains(&image) && !text.replace(&image, "").contains("gantry-dev:"), "{path}");
    }
}
