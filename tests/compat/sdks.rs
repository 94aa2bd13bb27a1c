//! The examples of the manual, with Apache's 5.x SDKs, against the quickstart.

use std::process::Command;

use tests::cluster::Cluster;
use tests::command::{gantry, output, script};

const PAGE: &str = include_str!("../../docs/develop/grpc-sdks.md");
const EXAMPLES: [(&str, &str); 3] = [
    ("python", include_str!("sdks/python/example.py")),
    ("node", include_str!("sdks/node/example.js")),
    ("rust", include_str!("sdks/rust/src/main.rs")),
];

#[test]
fn the_examples_of_the_manual_receive_what_they_send() {
    for (language, source) in EXAMPLES {
        assert!(PAGE.contains(source), "the manual shows another example in {language}");
    }

    run_examples(&["python", "node"]);
}

#[test]
#[ignore = "its build compiles 255 more crates; make chaos runs it"]
fn the_rust_example_receives_what_it_sends() {
    run_examples(&["rust"]);
}

#[test]
fn a_push_consumer_with_default_settings_keeps_the_order_of_a_fifo_topic() {
    let cluster = Cluster::from_manifest(include_str!("../../deploy/quickstart.yaml"));
    let proxy = cluster.proxy();
    for (topic, kind) in [("steps", "FIFO"), ("news", "NORMAL")] {
        let create = ["topic", "create", topic, "--type", kind, "--queues", "1"];
        output(Command::new(gantry()).args(create).args(["-n", &cluster.name_server(0)]));
    }

    let lines = output(script("compat/sdks/run").args(["python-fifo", &proxy, "steps", "news"]));
    assert!(lines.contains("finished {'a': [0, 1, 2, 3, 4, 5], 'b': [0, 1, 2, 3, 4, 5]}"), "{lines}");
}

fn run_examples(languages: &[&str]) {
    let mut cluster = Cluster::from_manifest(include_str!("../../deploy/quickstart.yaml"));
    let proxy = cluster.proxy();
    for language in languages.iter().copied() {
        output(Command::new(gantry()).args(["topic", "create", language, "-n", &cluster.name_server(0)]));
        let lines = output(script("compat/sdks/run").args([language, &proxy, language]));
        // The log of an SDK may have begun the line.
        let id = lines.lines().find_map(|line| line.strip_suffix(" hello")?.rsplit("received ").next());
        assert!(id.is_some_and(|id| lines.contains(&format!("sent {id}\n"))), "{language}: {lines}");
    }

    assert_eq!(cluster.logged_warnings(), Vec::<String>::new());
    assert!(cluster.stop());
}
