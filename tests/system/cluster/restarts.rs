//! Tests that a clean restart preserves all state, and that two clusters cannot share ports or data.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use tests::cluster::Cluster;
use tests::connection::Connection;
use tests::consumer::{commit, committed};
use tests::ledger::Ledger;
use tests::options::Options;

#[test]
fn messages_topics_groups_offsets_and_name_server_keys_survive_a_clean_restart() {
    let mut cluster = Cluster::start("again", &Options::default());
    let ledger = Ledger::default();
    let mut broker = Connection::connect(&cluster.broker(0)).expect("the broker serves");
    for number in 0..300 {
        assert!(ledger.send(&mut broker, "Again", number % 4, 500).expect("the broker answers"));
    }
    commit(&mut broker, "G", "Again", 2, 41).expect("the broker answers");
    let mut names = Connection::connect(&cluster.name_server(0)).expect("the name server serves");
    let key = [("namespace", "TEST"), ("key", "k"), ("value", "kept")];
    names.call(RequestCode::PUT_KV_CONFIG, &Fields(&key), b"").expect("the name server answers");

    assert!(cluster.stop(), "{}", cluster.printed().join("\n"));
    cluster.restart();

    let mut broker = Connection::connect(&cluster.broker(0)).expect("the broker serves again");
    assert_eq!(committed(&mut broker, "G", "Again", 2).expect("the broker answers"), Some(41));
    assert_eq!(ledger.judge(&cluster.broker(0), "Again", 4).violations, Vec::<String>::new());
    assert!(ledger.send(&mut broker, "Again", 0, 500).expect("the broker answers"));
    let mut names = Connection::connect(&cluster.name_server(0)).expect("the name server serves again");
    let response =
        names.call(RequestCode::GET_KV_CONFIG, &Fields(&key[..2]), b"").expect("the name server answers");
    assert_eq!((response.code, response.field("value")), (ResponseCode::SUCCESS, "kept"));
    assert!(cluster.stop());
    assert_eq!(cluster.logged_warnings(), Vec::<String>::new());
}

#[test]
fn second_cluster_on_the_same_ports_or_data_fails_with_the_reason() {
    let cluster = Cluster::start("first", &Options::default());
    let port = cluster.name_server(0).rsplit_once(':').map(|(_, port)| port.to_string()).unwrap_or_default();
    let manifest = cluster.data().with_file_name("cluster.yaml");
    let elsewhere = tempfile::tempdir().expect("a temporary directory");
    let refused = tests::command::up(
        &manifest,
        elsewhere.path(),
        cluster.port_offset(),
        tests::command::Environment::Inherited,
        &[],
    );
    let output = refused.wait_with_output().expect("it ends");
    let text = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && text.contains(&port), "{text}");

    let refused = tests::command::up(
        &manifest,
        &cluster.data(),
        cluster.port_offset() + 1,
        tests::command::Environment::Inherited,
        &[],
    );
    let output = refused.wait_with_output().expect("it ends");
    let text = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && text.contains("data"), "{text}");
}
