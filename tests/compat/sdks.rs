//! The examples of the manual, with Apache's 5.x SDKs, against the quickstart.
//! `SDKS=python,node` chooses among them; the one for Rust compiles for minutes on its first run.

use std::process::Command;

use tests::cluster::Cluster;
use tests::command::gantry;
use tests::wait::until;

const PAGE: &str = include_str!("../../docs/proxy-examples.md");
const EXAMPLES: [(&str, &str); 3] = [
    ("python", include_str!("sdks/python/example.py")),
    ("node", include_str!("sdks/node/example.js")),
    ("rust", include_str!("sdks/rust/src/main.rs")),
];

#[test]
fn the_examples_of_the_manual_receive_what_they_send() {
    let run = || Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/compat/sdks/run"));
    let chosen = || {
        EXAMPLES
            .into_iter()
            .filter(|(language, _)| std::env::var("SDKS").map_or(true, |chosen| chosen.contains(language)))
    };
    for (language, source) in chosen() {
        assert!(PAGE.contains(source), "the manual shows another example in {language}");
        printed(run().arg(language));
    }
    let mut cluster = Cluster::of(include_str!("../../deploy/quickstart.yaml"));
    let proxy = until("the proxy's address", std::time::Duration::from_secs(60), || {
        cluster
            .printed()
            .iter()
            .find_map(|line| line.strip_prefix("Proxy for gRPC clients: ").map(str::to_owned))
    });
    for (language, _) in chosen() {
        printed(Command::new(gantry()).args(["topic", "create", language, "-n", &cluster.name_server(0)]));
        let lines = printed(run().args([language, &proxy, language]));
        // The log of an SDK may have begun the line.
        let id = lines.lines().find_map(|line| line.strip_suffix(" hello")?.rsplit("received ").next());
        assert!(id.is_some_and(|id| lines.contains(&format!("sent {id}\n"))), "{language}: {lines}");
    }
    assert_eq!(cluster.complaints(), Vec::<String>::new());
    assert!(cluster.stop());
}

fn printed(command: &mut Command) -> String {
    let output = command.output().expect("the command starts");
    assert!(output.status.success(), "{command:?}: {output:?}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}
