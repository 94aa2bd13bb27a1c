//! Tests that a log on a full disk only loses lines and does not affect the server.

use std::fs::OpenOptions;
use std::net::TcpStream;
use std::process::Command;

use testkit::ports::Slot;
use testkit::wait::until;

#[test]
fn a_server_whose_log_is_on_a_full_disk_serves_and_stops_cleanly() {
    let slot = Slot::take();
    let port = 9876 + slot.offset;
    let dir = tempfile::tempdir().unwrap();
    let full = OpenOptions::new().write(true).open("/dev/full").unwrap();
    let mut server = Command::new(env!("CARGO_BIN_EXE_gantry-namesrv"))
        .args(["--set", "bindAddress=127.0.0.1", "--set", &format!("listenPort={port}")])
        .args(["--set", &format!("kvConfigPath={}", dir.path().join("kv.json").display())])
        .stderr(full)
        .spawn()
        .unwrap();
    until("the server to listen", || {
        assert!(server.try_wait().unwrap().is_none(), "it ended");
        TcpStream::connect(("127.0.0.1", port)).is_ok()
    });
    assert!(Command::new("sh").args(["-c", &format!("kill {}", server.id())]).status().unwrap().success());
    let status = server.wait().unwrap();
    assert!(status.success(), "{status}");
}
