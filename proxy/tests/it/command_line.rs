//! Tests the `gantry-proxy` binary with the options of Apache RocketMQ's `mqproxy`.

use std::process::Command;

/// Returns whether the proxy succeeded, and its output.
fn run(file: &str, arguments: &[&str]) -> (bool, String) {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("file"), file).unwrap();
    let mut proxy = Command::new(env!("CARGO_BIN_EXE_gantry-proxy"));
    let output = proxy.current_dir(&dir).env_clear().args(arguments).output().unwrap();
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
fn the_options_of_mqproxy_work_or_name_the_alternative() {
    let json = r#"{"rocketMQClusterName": "DefaultCluster", "grpcServerPort": 18081}"#;
    for (file, arguments, succeeds, expected) in [
        ("", &["-p"][..], true, "\ngrpcServerPort=8081\n"),
        ("", &["-p"], true, "warning: namesrvAddr is missing"),
        ("", &["run", "-p", "-n", "a:1"], true, "namesrvAddr=a:1\n"),
        (json, &["-pc", "file", "-pm", "cluster", "-p"], true, "\ngrpcServerPort=18081\n"),
        (json, &["-pc", "file"], false, "namesrvAddr is missing"),
        ("listenPort=7", &["-pc", "file"], true, "\ngrpcServerPort=7\n"),
        ("listenPort=x", &["-p", "-c", "file"], false, "listenPort=x"),
        ("", &["-pm", "local"], false, "start gantry-broker as its own process"),
    ] {
        let (succeeded, output) = run(file, arguments);
        assert!(succeeded == succeeds && output.contains(expected), "{arguments:?}: {output}");
    }
}
