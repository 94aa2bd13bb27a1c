//! `gantry console --kubernetes`. The rest of the console is tested in `tests/compat/browser`.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Stdio};

use manifest::cluster::status::RolloutStatus;
use planner::labels::{APPROVE, RESTART};

use crate::kubernetes::api_server::ApiServer;
use crate::status::NameServer;

/// A running console with a session.
struct Console {
    process: Child,
    address: String,
    cookie: String,
}

impl Console {
    fn start(server: &ApiServer, name_server: &str) -> Console {
        let arguments =
            ["console", "-n", name_server, "--listen", "127.0.0.1:0", "--kubernetes", "messaging/mq"];
        let process = server
            .prepared(env!("CARGO_BIN_EXE_gantry").into(), &arguments)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut console = Console { process, address: String::new(), cookie: String::new() };
        let link = BufReader::new(console.process.stdout.take().unwrap()).lines().next().unwrap().unwrap();
        let (address, key) = header(&link, "Console: http://").split_once('/').unwrap();
        console.address = address.to_owned();
        console.cookie = header(&console.send(&format!("GET /{key}"), ""), "set-cookie: ").to_owned();
        console
    }

    fn send(&self, request: &str, form: &str) -> String {
        let Console { address, cookie, .. } = self;
        let (mut stream, mut response) = (TcpStream::connect(address).unwrap(), String::new());
        write!(stream, "{request} HTTP/1.0\r\nhost: {address}\r\ncookie: {cookie}\r\n").unwrap();
        write!(stream, "content-length: {}\r\n\r\n{form}", form.len()).unwrap();
        stream.read_to_string(&mut response).unwrap();
        response
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}

fn header<'a>(response: &'a str, name: &str) -> &'a str {
    response.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_else(|| panic!("{response}"))
}

#[test]
fn the_console_shows_the_resource_and_annotates_it_only_when_confirmed() {
    let mut observed = crate::kubernetes::complete();
    observed.cluster.status.conditions[0].reason = "AwaitingApproval".to_owned();
    observed.cluster.status.rollout = Some(RolloutStatus {
        id: "r7".into(),
        reason: "Restart".into(),
        done: 2,
        total: 4,
        current: None,
        waiting_for: None,
        waiting_reason: None,
    });
    let server = ApiServer::start(&crate::kubernetes::document(&[]), &observed);
    // A name server that closes every connection: Kubernetes matters most when the cluster is down.
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let name_server = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || listener.incoming().for_each(drop));
    let console = Console::start(&server, &name_server);
    let page = console.send("GET /brokers", "");
    for expected in [
        "The cluster does not respond",
        "Conditions of messaging/mq",
        "Rollout r7: 2 of 4 done",
        "Approve rollout",
        // Only the status knows this name, and it is shown while no server responds.
        "<td translate=\"no\">mq-namesrv</td>",
    ] {
        assert!(page.contains(expected), "{expected}: {page}");
    }
    for (form, annotation) in
        [("do=approve", format!("{APPROVE}\":\"r7\"")), ("do=restart", format!("{RESTART}\":\"20"))]
    {
        let writes = || {
            server
                .store
                .lock()
                .requests
                .iter()
                .filter(|request| request.body.to_string().contains(&annotation))
                .count()
        };
        let confirm = format!("POST {}", header(&console.send("POST /changes", form), "location: "));
        assert_eq!(writes(), 0);
        console.send(&confirm, "");
        assert_eq!(writes(), 1, "{form}");
    }
}

#[test]
fn export_is_rejected_while_a_broker_group_of_the_status_is_not_registered() {
    let observed = crate::kubernetes::complete();
    let server = ApiServer::start(&crate::kubernetes::document(&[]), &observed);
    let mut name_server = NameServer::start();
    name_server.register("other", 0);
    let console = Console::start(&server, &name_server.address);
    let missing = &observed.cluster.status.brokers.group_statuses[0].name;
    for query in ["topic=T", "q=key"] {
        let response = console.send(&format!("GET /export?{query}"), "");
        assert!(response.contains(&format!("broker group {missing} is not registered")), "{response}");
    }
}
