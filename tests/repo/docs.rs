//! Checks that the files, sections, Makefile targets and metrics named in the README and `docs/` exist, and that the
//! documented crate dependencies match `Cargo.toml`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;

use crate::layers::{root, workspace};

fn pages() -> Vec<PathBuf> {
    let is_page = |file: &String| file.ends_with(".md") && (file.starts_with("docs/") || !file.contains('/'));
    files().into_iter().filter(is_page).map(|file| root().join(file)).collect()
}

/// Returns a page's anchors: those generated from headings, as on GitHub, and explicit ones.
fn anchors(page: &str) -> BTreeSet<String> {
    let headings = page.lines().filter(|line| line.starts_with('#'));
    let anchor = |heading: &str| {
        let kept = heading.trim_start_matches('#').trim().chars();
        let kept = kept.filter(|letter| letter.is_alphanumeric() || [' ', '-', '_'].contains(letter));
        kept.collect::<String>().to_lowercase().replace(' ', "-")
    };
    let named = page.split("<a id=\"").skip(1).filter_map(|rest| rest.split('"').next());
    headings.map(anchor).chain(named.map(str::to_owned)).collect()
}

#[test]
fn every_relative_link_resolves() {
    let mut dead = Vec::new();
    for path in pages() {
        let page = fs::read_to_string(&path).unwrap();
        for link in page.split("](").skip(1).filter_map(|rest| rest.split(')').next()) {
            if link.contains("://") {
                continue;
            }
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { path.clone() } else { path.parent().unwrap().join(file) };
            let is_there = target.exists()
                && (anchor.is_empty()
                    || fs::read_to_string(&target).is_ok_and(|page| anchors(&page).contains(anchor)));
            if !is_there {
                dead.push(format!("{}: {link}", path.file_name().unwrap().to_string_lossy()));
            }
        }
    }
    assert_eq!(dead, Vec::<String>::new());
}

#[test]
fn every_mentioned_make_target_exists() {
    let makefile = fs::read_to_string(root().join("Makefile")).unwrap();
    let commands: BTreeSet<&str> =
        makefile.lines().filter_map(|line| line.split_once(": ##")).map(|(name, _)| name).collect();
    for path in pages() {
        let page = fs::read_to_string(&path).unwrap();
        for rest in page.split("`make ").skip(1).chain(page.split("\nmake ").skip(1)) {
            let name: String = rest.chars().take_while(char::is_ascii_alphanumeric).collect();
            assert!(commands.contains(name.as_str()), "{path:?}: make {name}");
        }
    }
}

/// Returns the words of a page that look like repository paths or Rust source file names.
fn named_files<'a>(page: &'a str, top: &BTreeSet<String>) -> Vec<&'a str> {
    let words = page.split(['`', ' ', '\n', '=', '(', ')', ';', '"', '#']);
    let words = words.map(|word| word.trim_end_matches([',', ':', '.']));
    let in_top_level_dir = |word: &str| word.split_once('/').is_some_and(|(dir, _)| top.contains(dir));
    let is_source =
        |word: &str| word.contains("/src/") || word.ends_with(".rs") && word.matches('.').count() == 1;
    words.filter(|word| is_source(word) || in_top_level_dir(word)).collect()
}

/// Returns the relative path of every file and directory in the repository, except `target` and `.git`.
pub fn files() -> BTreeSet<String> {
    let mut files = BTreeSet::new();
    let mut dirs = vec![root()];
    while let Some(dir) = dirs.pop() {
        for entry in fs::read_dir(&dir).unwrap() {
            let path = entry.unwrap().path();
            let name = path.strip_prefix(root()).unwrap().to_str().unwrap().to_owned();
            if ["target", ".git"].contains(&name.as_str()) {
                continue;
            }
            if path.is_dir() {
                dirs.push(path);
            }
            files.insert(name);
        }
    }
    files
}

#[test]
fn every_file_that_is_named_exists() {
    let files = files();
    let top: BTreeSet<String> = files.iter().filter(|file| root().join(file).is_dir()).cloned().collect();
    let exists = |name: &str| {
        let name = name.trim_end_matches('/');
        // A bare file name may be in any directory.
        files.contains(name)
            || !name.contains('/') && files.iter().any(|file| file.ends_with(&format!("/{name}")))
    };
    let mut missing = Vec::new();
    for path in pages() {
        let page = fs::read_to_string(&path).unwrap();
        let named = named_files(&page, &top).into_iter().filter(|name| !exists(name));
        missing.extend(named.map(|name| format!("{}: {name}", path.file_name().unwrap().to_string_lossy())));
    }
    assert_eq!(missing, Vec::<String>::new());
}

/// In the style guide, an arrow points to an example of the rule.
#[test]
fn every_arrow_of_the_style_guide_points_at_a_file_or_a_command() {
    let (files, style) = (files(), fs::read_to_string(root().join("docs/internals/style.md")).unwrap());
    let arrows: Vec<&str> =
        style.lines().filter_map(|line| line.split_once("→ ")).map(|(_, to)| to).collect();
    assert!(arrows.len() >= 15, "{arrows:?}");
    for arrow in arrows {
        for target in arrow.split(", ").map(|target| target.trim_matches('`')) {
            let name = target.trim_end_matches('/');
            assert!(files.contains(name) || name.starts_with("make "), "{target} in: {arrow}");
        }
    }
}

/// Parses the table in docs/internals/architecture.md into directories and their workspace dependencies.
fn documented_dependencies() -> BTreeMap<String, BTreeSet<String>> {
    let page = fs::read_to_string(root().join("docs/internals/architecture.md")).unwrap();
    let table = page.split("| Contents | Uses |").nth(1).unwrap().split("\n\n").next().unwrap().to_owned();
    let code = |cell: &str| -> BTreeSet<String> {
        cell.split('`').skip(1).step_by(2).map(|name| name.trim_end_matches('/').to_owned()).collect()
    };
    let mut rows = BTreeMap::new();
    for row in table.lines().skip(2) {
        let cells: Vec<&str> = row.split('|').collect();
        rows.extend(code(cells[1]).into_iter().map(|dir| (dir, code(cells[3]))));
    }
    rows
}

#[test]
fn architecture_page_lists_every_crate_with_its_dependencies() {
    let mut rows = documented_dependencies();
    let members = workspace();
    for member in &members {
        let directory = member.dir.strip_prefix(root()).unwrap().to_str().unwrap();
        let listed = rows.remove(directory).unwrap_or_else(|| panic!("{directory} has no row"));
        let names = members.iter().map(|other| other.name.clone());
        let used: BTreeSet<String> =
            names.filter(|name| member.shipped_dependencies.contains(name)).collect();
        // Tests may use everything.
        assert!(
            directory == "tests" || listed == used,
            "{directory} uses {used:?}, the page says {listed:?}"
        );
    }
    for dir in rows.keys() {
        assert!(root().join(dir).is_dir(), "{dir}");
    }
}

/// A dashboard or alert that queries a nonexistent metric stays empty and looks healthy.
#[test]
fn dashboard_and_alerts_use_only_existing_metrics() {
    let read = |file: &&str| fs::read_to_string(root().join(file)).unwrap();
    let servers = [
        "broker/src/cluster/archive/metrics.rs",
        "broker/src/server/metrics.rs",
        "broker/src/server/metrics/consumer_lag.rs",
        "broker/src/server/metrics/losses.rs",
        "broker/src/messaging/mqtt/metrics.rs",
        "controller/src/metrics.rs",
        "crates/daemon/src/access/usage.rs",
        "crates/daemon/src/tls.rs",
        "gateway/src/metrics.rs",
        "namesrv/src/metrics.rs",
        "operator/src/metrics.rs",
        "operator/src/run.rs",
    ];
    let sources: String = servers.iter().map(read).collect();
    let queries = [
        "deploy/dashboards/gantry.json",
        "deploy/autoscaling/keda.yaml",
        "crates/planner/tests/golden/backup.yaml",
        "crates/planner/tests/golden/production.yaml",
        "charts/gantry-operator/templates/prometheusrule.yaml",
    ];
    let queries: String = queries.iter().map(read).collect();
    let metrics: BTreeSet<String> = queries
        .split("gantry_")
        .skip(1)
        .map(|rest| rest.chars().take_while(|letter| letter.is_ascii_lowercase() || *letter == '_').collect())
        .collect();
    assert!(metrics.len() >= 15, "{metrics:?}");
    for metric in metrics {
        // The exposition format appends `_total` to counters. Request metrics are defined in `daemon`.
        let name = metric.trim_end_matches("_total");
        let known = sources.contains(&format!("\"gantry_{name}\"")) || name.ends_with("_requests");
        assert!(known, "gantry_{metric}");
    }
}

/// Returns the metrics of docs/reference/metrics.md, without `_total`. A table's first header is the prefix of its names.
fn documented_metrics() -> BTreeSet<String> {
    let page = fs::read_to_string(root().join("docs/reference/metrics.md")).unwrap();
    let mut metrics = BTreeSet::new();
    for table in page.split("\n\n").filter(|block| block.starts_with('|')) {
        let first_cells = table.lines().filter_map(|row| row.split('|').nth(1));
        let mut names = first_cells.flat_map(|cell| cell.split('`').skip(1).step_by(2));
        let prefix = names.next().unwrap();
        metrics.extend(names.map(|name| format!("{prefix}{}", name.trim_end_matches("_total"))));
    }
    metrics
}

/// Returns the metrics that the servers register, without `_total`.
fn registered_metrics() -> BTreeSet<String> {
    let files = [
        "broker/src/cluster/archive/metrics.rs",
        "broker/src/messaging/lite/metrics.rs",
        "broker/src/server/metrics.rs",
        "broker/src/server/metrics/consumer_lag.rs",
        "broker/src/server/metrics/losses.rs",
        "broker/src/messaging/mqtt/metrics.rs",
        "controller/src/metrics.rs",
        "crates/daemon/src/access.rs",
        "crates/daemon/src/access/usage.rs",
        "crates/daemon/src/tls.rs",
        "crates/relay/src/run.rs",
        "gateway/src/amqp.rs",
        "gateway/src/metrics.rs",
        "namesrv/src/metrics.rs",
        "operator/src/documents/caches.rs",
        "operator/src/metrics.rs",
        "operator/src/run.rs",
        "proxy/src/metrics.rs",
        "proxy/src/remoting_port.rs",
    ];
    let mut metrics = BTreeSet::new();
    for file in files {
        let source = fs::read_to_string(root().join(file)).unwrap();
        let code = source.split("\nmod tests {").next().unwrap();
        for name in code.split("\"gantry_").skip(1).filter_map(|rest| rest.split('"').next()) {
            // `daemon` derives the request metrics from a server's bare prefix.
            let suffixes: &[&str] = match name {
                "broker" | "controller" | "namesrv" => {
                    &["_requests", "_request_duration_seconds", "_request_bytes", "_response_bytes"]
                }
                _ => &[""],
            };
            metrics.extend(suffixes.iter().map(|suffix| format!("gantry_{name}{suffix}")));
        }
    }
    metrics
}

#[test]
fn metrics_page_lists_exactly_the_existing_metrics() {
    let (documented, registered) = (documented_metrics(), registered_metrics());
    assert!(documented.len() >= 100, "{documented:?}");
    let unknown = Vec::from_iter(documented.difference(&registered));
    let undocumented = Vec::from_iter(registered.difference(&documented));
    assert_eq!((unknown, undocumented), (vec![], vec![]));
}
