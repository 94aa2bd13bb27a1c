//! Tests that the KV configuration survives name servers that lose their files, as pods do.

use std::fs;

use protocol::bodies::route::TopicRouteData;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::requests::Fields;
use testkit::ports::Slot;
use testkit::wait::until;
use tests::connection::Connection;
use tests::group::{Group, Setup, name_server};
use tests::server::Server;

const ORDER: &str = "ORDER_TOPIC_CONFIG";
/// Every broker of the fixture has this topic.
const TOPIC: &str = "TBW102";
const COPY: &str = "name-server-kv";

#[test]
fn entries_and_deletions_survive_the_loss_of_all_name_servers() {
    let group = Group::start(&Setup { names_config: &[("orderMessageEnable", "true")], ..Setup::pair() });
    let names = &group.names;
    let [master, slave] = [0, 1].map(|member| group.broker(member));
    put(names, ORDER, TOPIC, "group:2");
    put(names, "other", "k", "to delete");
    group.brokers().for_each(|broker| until_copied(broker, "to delete"));

    // The slave misses these changes.
    slave.kill();
    succeed(names, RequestCode::DELETE_KV_CONFIG, &[("namespace", "other"), ("key", "k")]);
    put(names, "other", "kept", "latest");
    until_copied(master, "latest");
    let assert_restored = || {
        assert_eq!(first_route(names).order_topic_conf.as_deref(), Some("group:2"));
        assert_eq!([get(names, "k"), get(names, "kept")], [None, Some("latest".to_owned())]);
    };

    replace(names);
    assert_restored();

    // Only the brokers' files are left.
    master.kill();
    replace(names);
    master.start();
    assert_restored();

    slave.start();
    until_copied(slave, "latest");
    assert_restored();

    // Only the slave's file is intact.
    group.brokers().for_each(Server::kill);
    fs::write(master.store().join(COPY), "damaged").unwrap();
    replace(names);
    group.brokers().for_each(Server::start);
    until_copied(master, "latest");
    assert_restored();
}

#[test]
fn entries_reach_every_name_server_of_the_cluster_and_no_external_one() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let slots = [(); 2].map(|()| Slot::take());
    let [second, external] = [0, 1].map(|index| name_server(dirs[index].path(), slots[index].offset));
    [&second, &external].into_iter().for_each(Server::start_and_wait);
    put(&external, "other", "theirs", "v");

    let group = Group::start(&Setup::single());
    put(&group.names, "other", "ours", "copied");
    until_copied(group.master(), "copied");
    let settings = format!(
        "namesrvAddr={};{}\nexternalNamesrvAddr={}\n",
        group.names.addr(),
        second.addr(),
        external.addr()
    );
    let mut broker = Connection::connect(&group.master().addr()).unwrap();
    let response = broker.call(RequestCode::UPDATE_BROKER_CONFIG, &Fields(&[]), settings.as_bytes()).unwrap();
    assert_eq!(response.code, ResponseCode::SUCCESS, "{}", response.remark);

    first_route(&second);
    first_route(&external);
    assert_eq!(get(&second, "ours").as_deref(), Some("copied"));
    put(&second, "other", "later", "v");
    until("the entry to reach the first name server", || get(&group.names, "later"));
    assert_eq!([get(&external, "ours"), get(&group.names, "theirs")], [None, None]);
}

/// Restarts a name server without its file.
fn replace(names: &Server) {
    names.kill();
    fs::remove_file(names.store().with_file_name("kvConfig.json")).unwrap();
    names.start();
}

fn until_copied(broker: &Server, value: &str) {
    until(&format!("{} to store {value:?}", broker.name), || {
        fs::read_to_string(broker.store().join(COPY)).is_ok_and(|copy| copy.contains(value))
    });
}

fn first_route(names: &Server) -> TopicRouteData {
    until("a route", || {
        let mut connection = Connection::connect(&names.addr()).ok()?;
        let response =
            connection.call(RequestCode::GET_ROUTEINFO_BY_TOPIC, &Fields(&[("topic", TOPIC)]), b"").ok()?;
        (response.code == ResponseCode::SUCCESS).then(|| TopicRouteData::decode(&response.body).unwrap())
    })
}

fn put(names: &Server, namespace: &str, key: &str, value: &str) {
    succeed(names, RequestCode::PUT_KV_CONFIG, &[("namespace", namespace), ("key", key), ("value", value)]);
}

/// Returns an entry of the namespace `other`.
fn get(names: &Server, key: &str) -> Option<String> {
    let mut connection = Connection::connect(&names.addr()).unwrap();
    let fields = [("namespace", "other"), ("key", key)];
    let response = connection.call(RequestCode::GET_KV_CONFIG, &Fields(&fields), b"").unwrap();
    (response.code != ResponseCode::QUERY_NOT_FOUND).then(|| response.field("value").to_owned())
}

fn succeed(names: &Server, code: RequestCode, fields: &[(&str, &str)]) {
    let response = Connection::connect(&names.addr()).unwrap().call(code, &Fields(fields), b"").unwrap();
    assert_eq!(response.code, ResponseCode::SUCCESS, "{}", response.remark);
}
