//! Tests of the `gantry-gateway` binary. Its protocols are tested against brokers in `tests/system/mqtt/` and
//! `tests/compat/jms/`.

use std::process::{Command, Output};

fn print_config(arguments: &[&str]) -> Output {
    let mut gateway = Command::new(env!("CARGO_BIN_EXE_gantry-gateway"));
    gateway.env_clear().arg("--print-config").args(arguments).output().expect("run gantry-gateway")
}

#[test]
fn a_setting_on_the_command_line_overrides_the_file() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "namesrvAddr=127.0.0.1:9876\nmqttPort=1\n").unwrap();
    let output = print_config(&["--config", file.path().to_str().unwrap(), "--set", "mqttPort=2"]);
    assert!(output.status.success(), "{output:?}");
    let printed = String::from_utf8(output.stdout).unwrap();
    for setting in ["namesrvAddr=127.0.0.1:9876", "mqttPort=2"] {
        assert!(printed.lines().any(|line| line == setting), "{printed}");
    }
}

#[test]
fn a_missing_name_server_address_is_an_error_that_names_the_setting() {
    let output = Command::new(env!("CARGO_BIN_EXE_gantry-gateway")).env_clear().output().unwrap();
    assert!(!output.status.success());
    assert!(String::from_utf8_lossy(&output.stderr).contains("namesrvAddr is missing"), "{output:?}");
}

#[test]
fn printing_needs_no_name_server_address() {
    let output = print_config(&[]);
    assert!(output.status.success() && output.stdout.starts_with(b"namesrvAddr=\n"), "{output:?}");
}
