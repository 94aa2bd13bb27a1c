//! Tests of the effect of `gantry bench cluster` on a user's cluster. No latency is asserted.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use rustix::process::{Signal, kill_process};
use serde_json::Value;
use testkit::wait::until;

use crate::edits::secured::{SECURED, manifest, with_admin};
use crate::fixture::{ClusterDir, Up, gantry, outcome, pid};

#[test]
fn bench_cleans_up_a_secured_cluster_however_it_ends() {
    let text = manifest(SECURED, "groups: 2, replicasPerGroup: 1")
        .replace("config: {", "config: { maxMessageSize: 64KiB,");
    let place = ClusterDir::new(&text);
    let mut up = Up::start(with_admin(&place));
    let ca = up.event("cluster_ready")["ca"].as_str().unwrap().to_owned();
    let anonymous = |line: &str| {
        let mut command = gantry();
        command.args(line.split(' ')).args(["-n", &place.name_server(), "--ca", &ca]);
        command.current_dir(place.file().parent().unwrap());
        // Like a command on another machine, it does not find the credentials through the control socket.
        command.env("TMPDIR", place.data());
        command
    };
    let admin = |line: &str| anonymous(&format!("{line} --user admin --secret-file admin/password"));
    let bench = |line: &str| admin(&format!("bench cluster --timeout-secs 60 --output json {line}"));
    // As if another run were in progress.
    printed(admin("topic create gantry-bench-0"));
    printed(admin("produce gantry-bench-0 --body mine"));

    let done: Value = serde_json::from_str(&printed(bench(
        "--secs 2 --rate 100 --producers 2 --consumers 3 --html plot.html",
    )))
    .unwrap();
    assert!((1..=200).contains(&done["sent"]["messages"].as_u64().unwrap()), "{done}");
    assert_eq!(done["received"]["messages"], done["sent"]["messages"]);
    assert_eq!(done["timeline"].as_array().unwrap().len(), 2);
    assert!(fs::read_to_string(place.file().with_file_name("plot.html")).unwrap().contains("rate 100/s"));

    let mut run =
        bench("--secs 120 --rate 100").stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    // The pipe closes here, as when a terminal is closed.
    let started =
        BufReader::new(run.stderr.take().unwrap()).lines().any(|line| line.unwrap().contains("1/120 s"));
    let during = [printed(admin("topic list")), printed(admin("group list"))];
    kill_process(pid(run.id().into()), Signal::INT).unwrap();
    let stopped = run.wait_with_output().unwrap();
    assert!(started && stopped.status.success(), "{stopped:?}");
    assert_eq!(serde_json::from_slice::<Value>(&stopped.stdout).unwrap()["interrupted"], true);
    assert!(during.iter().all(|list| names_a_run(list)), "{during:?}");

    let failures = [
        (bench("--secs 2 --rate 5 --body 100000"), "requests failed, the first with"),
        (bench("--consumers 17"), "17 consumers cannot share 16 queues"),
        (anonymous("bench cluster"), "give --user"),
        (bench("--secs 1 --html no/plot.html"), "--html no/plot.html cannot be written"),
    ];
    for (mut command, expected) in failures {
        let (status, output_text) = outcome(command.output().unwrap());
        assert!(
            status == Some(1) && output_text.contains(expected) && !output_text.contains("may be left"),
            "{output_text}"
        );
    }

    until("the topics and groups of the runs to be deleted", || {
        let lists = ["topic list", "group list"].map(|line| printed(admin(line)));
        lists.into_iter().find(|list| names_a_run(list)).map_or(Ok(()), Err)
    });
    let remaining = printed(admin("consume gantry-bench-0"));
    assert!(remaining.ends_with(" mine\n") && remaining.lines().count() == 1, "{remaining}");
    assert!(up.stop(Signal::TERM).0.success());
}

#[test]
fn failed_cleanup_stops_on_a_signal_and_prints_cleanup_commands() {
    let place = ClusterDir::new(&crate::edits::manifest(1, 1, ""));
    let mut up = Up::start(place.command());
    up.event("cluster_ready");
    let mut run = gantry();
    run.args("bench cluster --secs 120 --rate 10 --timeout-secs 3600 -n".split(' ')).arg(place.name_server());
    let mut run = run.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(run.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert!(lines.any(|line| line.contains("1/120 s")));
    assert!(up.stop(Signal::TERM).0.success());
    kill_process(pid(run.id().into()), Signal::INT).unwrap();
    assert!(lines.any(|line| line.ends_with("trying for up to 3600 s, Ctrl-C gives up")));
    kill_process(pid(run.id().into()), Signal::INT).unwrap();
    let commands: Vec<_> = lines.filter(|line| line.contains("remove it with")).collect();
    assert_eq!(run.wait().unwrap().code(), Some(1));
    let is_aimed = |line: &String| line.ends_with(&format!(" -n {}", place.name_server()));
    assert!(commands.len() == 2 && commands.iter().all(is_aimed), "{commands:?}");
}

fn names_a_run(list: &str) -> bool {
    list.split_whitespace().any(|word| word.contains("gantry-bench-") && word != "gantry-bench-0")
}

fn printed(mut command: Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}
