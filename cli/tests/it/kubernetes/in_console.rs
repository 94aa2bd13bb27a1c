//! `gantry console --kubernetes`. The rest of the console is tested in `tests/compat/browser`.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Stdio};

use manifest::cluster::status::RolloutStatus;
use planner::labels::{APPROVE, RESTART};

use crate::kubernetes::api_server::ApiServer;

struct Console(Child);

impl Drop for Console {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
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
    });
    let server = ApiServer::start(&crate::kubernetes::document(&[]), &observed);
    // A name server that closes every connection: Kubernetes matters most when the cluster is down.
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let name_server = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || listener.incoming().for_each(drop));
    let arguments =
        ["console", "-n", &name_server, "--listen", "127.0.0.1:0", "--kubernetes", "messaging/mq"];
    let mut console = Console(
        server
            .prepared(env!("CARGO_BIN_EXE_gantry").into(), &arguments)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap(),
    );
    let link = BufReader::new(console.0.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    let (address, key) = header(&link, "Console: http://").split_once('/').unwrap();
    let send = |request: &str, cookie: &str, form: &str| {
        let (mut stream, mut response) = (TcpStream::connect(address).unwrap(), String::new());
        write!(stream, "{request} HTTP/1.0\r\nhost: {address}\r\ncookie: {cookie}\r\n").unwrap();
        write!(stream, "content-length: {}\r\n\r\n{form}", form.len()).unwrap();
        stream.read_to_string(&mut response).unwrap();
        response
    };
    let login = send(&format!("GET /{key}"), "", "");
    let cookie = header(&login, "set-cookie: ");
    let page = send("GET /brokers", cookie, "");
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
        let confirm = format!("POST {}", header(&send("POST /changes", cookie, form), "location: "));
        assert_eq!(writes(), 0);
        send(&confirm, cookie, "");
        assert_eq!(writes(), 1, "{form}");
    }
}
