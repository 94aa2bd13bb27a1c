//! Tests the connections that a redirect of another member's address has left on a master.

use protocol::codes::RequestCode;
use protocol::requests::Fields;
use testkit::wait::until;
use tests::connection::Connection;
use tests::group::{Group, Setup};
use tests::pending_messages::now_ms;
use tests::server::Server;

/// Leaves time for the broker group to start, so that the connection is accepted during the redirect.
const REDIRECT_S: i64 = 60;

#[test]
fn isolated_master_ends_a_busy_connection_from_a_redirect() {
    let period = format!("1-{}", now_ms() / 1_000 + REDIRECT_S);
    let group = Group::start(&Setup { config: &[("pastRedirects", &period)], ..Setup::default() });
    let master = group.broker(group.wait_healthy());
    let mut connection = Connection::connect(&master.addr()).expect("it serves");
    let mut is_open = || connection.call(RequestCode::GET_BROKER_CONFIG, &Fields(&[]), b"").is_ok();

    group.quorum.servers.iter().for_each(Server::kill);
    group.brokers().filter(|broker| broker.port() != master.port()).for_each(Server::kill);
    assert!(is_open());

    until("the master to end the connection", || (!is_open()).then_some(()));
    assert!(Connection::connect(&master.addr()).is_ok(), "the master must still run");
}
