//! Static binaries on a host with other name services.

use tests::command::{output, script};

#[test]
fn static_binaries_load_no_name_service_module() {
    output(&mut script("deploy/name-service"));
}
