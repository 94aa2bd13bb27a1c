//! Apache's gRPC SDKs, unmodified, against the proxy. `grpc/README.md` describes the checks.

use tests::command::{gantry, script};

#[test]
fn the_java_sdk_sends_and_receives_through_load_balancers() {
    check(&["quick"]);
}

#[test]
fn python_clients_are_independent_of_the_connections_of_load_balancers() {
    check(&["liveness"]);
}

#[test]
fn no_acknowledged_message_is_lost_in_a_failover() {
    check(&["failovers", &testkit::setting::setting("GRPC_FAILOVERS", 1).to_string()]);
}

#[test]
fn the_java_sdk_works_with_tls_and_permissions() {
    check(&["secured"]);
}

fn check(arguments: &[&str]) {
    assert!(
        script("compat/grpc/check").args(arguments).env("GANTRY_BIN", gantry()).status().unwrap().success()
    );
}
