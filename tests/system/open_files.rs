//! Tests brokers with a low open-file limit: the usual limit of a shell or container, and one that cannot be raised.

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::NoFields;
use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit, setrlimit};
use testkit::wait::until;
use tests::connection::Connection;
use tests::ledger::Ledger;
use tests::lone_broker::LoneBroker;

/// Segments that hold two messages of [`BODY`] bytes each.
const SMALL_FILES: [(&str, &str); 2] = [("mappedFileSizeCommitLog", "131072"), ("maxMessageSize", "61440")];
const BODY: usize = 60_000;
/// The default soft open-file limit of shells, services and containers.
const USUAL_LIMIT: u32 = 1024;

#[test]
fn a_broker_with_the_usual_limit_holds_thousands_of_files_and_clients() {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    assert!(
        maximum.is_none_or(|most| most > 16_000),
        "this test needs a hard limit (ulimit -Hn) above 16000"
    );
    // This process holds the clients.
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })
        .expect("up to the hard limit is allowed");
    let broker = LoneBroker::start(&SMALL_FILES, USUAL_LIMIT);
    let (addr, ledger) = (broker.server.addr(), Ledger::default());
    let mut talk = Connection::connect(&addr).expect("the broker takes connections");
    while ledger.acknowledged() < 4_000 {
        assert!(
            ledger.send(&mut talk, "Files", 0, BODY).expect("a send is answered"),
            "{:?}",
            ledger.take_rejected()
        );
    }
    let mut clients: Vec<Connection> =
        (0..5_000).map(|_| Connection::connect(&addr).expect("each is taken")).collect();
    for client in &mut clients {
        let response =
            client.call(RequestCode::GET_BROKER_RUNTIME_INFO, &NoFields, b"").expect("each is served");
        assert_eq!(response.code, ResponseCode::SUCCESS);
    }
    let open = broker.server.process().expect("it runs").open_files();
    assert!(open > 7_000, "only {open} files are open");
    let report = ledger.judge(&addr, "Files", 4);
    assert_eq!((report.acknowledged, report.violations), (4_000, Vec::new()));
}

#[test]
fn low_file_limit_rejects_clients_with_a_log_line_and_sends_continue() {
    let broker = LoneBroker::start(&SMALL_FILES, USUAL_LIMIT);
    let process = broker.server.process().expect("it runs");
    let pid = i32::try_from(process.0).ok().and_then(Pid::from_raw);
    prlimit(pid, Resource::Nofile, Rlimit { current: Some(256), maximum: Some(256) })
        .expect("a lower limit is allowed");

    let (addr, ledger) = (broker.server.addr(), Ledger::default());
    let mut sender = Connection::connect(&addr).expect("the broker takes connections");
    assert!(ledger.send(&mut sender, "Files", 0, BODY).expect("a send is answered"));
    let mut crowd = Vec::new();
    until("rejected clients to be logged", || {
        crowd.extend(Connection::connect(&addr));
        broker.server.log().contains("clients refused: ").then_some(())
    });
    assert!(broker.server.log().contains("openFilesReserve"), "{}", broker.server.log());

    // Every second message starts a segment, which takes four files: 60 in all, of a reserve of 128.
    for _ in 0..30 {
        assert!(
            ledger.send(&mut sender, "Files", 0, BODY).expect("a send is answered"),
            "{:?}",
            ledger.take_rejected()
        );
    }
    drop(crowd);
    // The broker notices the closed connections one by one.
    until("clients to be accepted again", || {
        let mut client = Connection::connect(&addr).ok()?;
        client.call(RequestCode::GET_BROKER_RUNTIME_INFO, &NoFields, b"").ok()
    });
    let report = ledger.judge(&addr, "Files", 4);
    assert_eq!((report.acknowledged, report.violations), (31, Vec::new()));
}
