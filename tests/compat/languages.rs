//! Unmodified clients for Go and Node against `gantry up`. The checks are the programs in `languages/`.
//!
//! `LANGUAGES_CLIENT` and `LANGUAGES_ONLY` select one client or check.

use std::env::var;
use std::process::Command;

use protocol::bodies::register_broker::RegisterBrokerBody;
use protocol::bodies::topic_config::TopicConfig;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::requests::Fields;
use queue_list::QueueList;
use testkit::ports::Slot;
use tests::acceptance;
use tests::command::{built_suite, output, script};
use tests::connection::Connection;
use tests::group::name_server;

/// Brokers check open transactions soon.
const SETTINGS: &[(&str, &str)] = &[("transactionCheckInterval", "3000"), ("transactionTimeOut", "1000")];

#[test]
fn one_master_serves_go_and_node() {
    check("one-master");
}

#[test]
fn sync_replication_serves_go_and_node() {
    check("2m-2s-sync");
}

/// Group `a` has a master, `b` only a slave, and `c` is down. The others were added later, and only they have the topic
/// without a list. The long lists use every position that the name server expects Go's sort to leave unchanged, so this
/// fails if a Go release changes that sort.
#[test]
fn go_builds_the_fixed_queue_list() {
    let long =
        |runs: usize| Vec::from_iter((1..=runs).map(|n| format!("{}:{n}", ["a", "b", "c"][n % 3]))).join("+");
    let lists = ["a:4;b:4;c:4".to_owned(), "a:4;a:4".to_owned(), long(18), long(56)];
    let topics = ["First", "Merged", "Long", "Longest"];
    let added = Vec::from_iter((0..13).map(|index| format!("d{index:02}")));

    let dir = tempfile::tempdir().unwrap();
    let slot = Slot::take();
    let names = name_server(dir.path(), slot.offset);
    names.start_and_wait();
    let mut connection = Connection::connect(&names.addr()).unwrap();
    for (group, id) in [("a", "0"), ("b", "1")].into_iter().chain(added.iter().map(|name| (&**name, "0"))) {
        let mut body = RegisterBrokerBody::default();
        if group.starts_with('d') {
            let topic = TopicConfig { topic_name: "Plain".to_owned(), ..TopicConfig::default() };
            body.topic_config_serialize_wrapper.topic_config_table.insert("Plain".to_owned(), topic);
        }
        for (name, list) in topics.into_iter().zip(&lists) {
            let mut topic = TopicConfig { topic_name: name.to_owned(), ..TopicConfig::default() };
            topic.attributes.insert("queue.layout".to_owned(), format!("1/{list}///"));
            topic.attributes.insert("queue.layout.group".to_owned(), group.to_owned());
            body.topic_config_serialize_wrapper.topic_config_table.insert(name.to_owned(), topic);
        }
        let addr = testkit::ports::reserve().to_string();
        let fields = [
            ("clusterName", "C"),
            ("brokerName", group),
            ("brokerId", id),
            ("brokerAddr", &addr),
            ("haServerAddr", &addr),
            ("enableActingMaster", "false"),
        ];
        let response =
            connection.call(RequestCode::REGISTER_BROKER, &Fields(&fields), &body.encode()).unwrap();
        assert_eq!(response.code, ResponseCode::SUCCESS, "{}", response.remark);
    }

    let program = format!("{}/checks", built_suite("languages-go"));
    let printed = output(Command::new(program).arg(names.addr()).arg("--lists").args(topics).arg("Plain"));
    let by_name = added.join(":16;") + ":16";
    let expected = lists.iter().chain([&by_name]).map(|list| {
        let list: QueueList = list.parse().unwrap();
        (String::from_iter(list.positions().map(|(group, id)| format!("{group}/{id} "))) + "\n").repeat(3)
    });
    assert_eq!(printed.trim(), String::from_iter(expected).trim());
}

fn check(cluster: &str) {
    let selection = [("--client", "LANGUAGES_CLIENT"), ("--only", "LANGUAGES_ONLY")];
    let selection =
        selection.into_iter().filter_map(|(option, name)| Some([option.to_owned(), var(name).ok()?]));
    let mut run = script("compat/languages/run");
    run.args(selection.flatten());
    assert!(acceptance::passes(cluster, SETTINGS, |address| {
        run.args(["--namesrv", address]).status().unwrap().success()
    }));
}
