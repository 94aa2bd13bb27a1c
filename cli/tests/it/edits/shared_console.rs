//! Tests of a console that several users share, behind an authenticating proxy.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::process::{Child, Stdio};

use client::{Client, ClientOptions, Credentials, Signer, users};
use protocol::bodies::acl::{SUPER, UserInfo};
use testkit::wait::DEADLINE;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};

use super::block_on;
use super::secured::{PASSWORD, manifest, with_admin};
use crate::fixture::{ClusterDir, Up, gantry};

/// The last byte of the proxy's loopback address.
const PROXY: u8 = 2;

struct Console(Child, SocketAddr);

impl Console {
    fn start(place: &ClusterDir, arguments: &[&str]) -> Console {
        let mut command = gantry();
        command
            .args(["console", "-n", &place.name_server(), "--listen=127.0.0.1:0", "--login=users"])
            .args(arguments);
        let log = std::fs::File::create(place.file().with_file_name("console.log")).unwrap();
        let mut child = command.stdout(Stdio::piped()).stderr(log).spawn().unwrap();
        let link = BufReader::new(child.stdout.take().unwrap()).lines().next().unwrap().unwrap();
        Console(child, link.split('/').nth(2).unwrap().parse().unwrap())
    }

    /// Sends a request from 127.0.0.`host`, and returns the status and the whole response.
    async fn send(&self, host: u8, request: &str, headers: &str, form: &str) -> (u16, String) {
        let (socket, mut response) = (TcpSocket::new_v4().unwrap(), String::new());
        socket.bind(([127, 0, 0, host], 0).into()).unwrap();
        let mut stream = socket.connect(self.1).await.unwrap();
        let head = format!("{request} HTTP/1.0\r\nhost: localhost\r\naccept: application/json\r\n{headers}");
        stream
            .write_all(format!("{head}content-length: {}\r\n\r\n{form}", form.len()).as_bytes())
            .await
            .unwrap();
        stream.read_to_string(&mut response).await.unwrap();
        (response[9..12].parse().unwrap(), response)
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

fn named(user: &str) -> String {
    format!("x-forwarded-email: {user}\r\n")
}

#[test]
fn silent_connections_do_not_block_the_probe() {
    let place = ClusterDir::new("");
    let console = Console::start(&place, &[]);
    block_on(async {
        let mut silent = Vec::new();
        for _ in 0..300 {
            silent.push(TcpStream::connect(console.1).await.unwrap());
        }
        assert_eq!(console.send(1, "GET /healthz", "", "").await.0, 200);
    });
}

#[test]
fn a_header_from_the_proxy_logs_in_with_that_users_permissions() {
    let acl = "acl: { enabled: true, superUserSecretRef: { name: admin } },";
    let place = ClusterDir::new(&manifest(acl, "groups: 1, replicasPerGroup: 1"));
    let mut up = Up::start(with_admin(&place));
    up.event("cluster_ready");
    let file = format!("--super-user-file={}", place.data().join("dev-access/super-users").display());
    let by_default = Console::start(&place, &[]);
    let console = Console::start(
        &place,
        &["--trusted-header=X-Forwarded-Email", "--trusted-header-from=127.0.0.2", &file],
    );
    block_on(async {
        let signer = Signer::new(Some(Credentials::new("admin", PASSWORD)));
        let address = format!("127.0.0.1:{}", 10911 + place.offset);
        let master =
            Client::connect(&address, ClientOptions { signer, ..ClientOptions::default() }).await.unwrap();
        for (name, user_type) in [("ann@example.com", Some(SUPER.to_owned())), ("bob", None)] {
            let password = Some(client::Secret::new(format!("secret of {name}")));
            let user = UserInfo { username: name.to_owned(), password, user_type, ..UserInfo::default() };
            users::create_user(&master, &user, DEADLINE).await.unwrap();
        }
        // Behind an ingress, all viewers have the same address.
        let log_in = async |form: &str| by_default.send(1, "POST /login", "", form).await.0;
        for _ in 0..10 {
            assert_eq!(log_in("user=bob&password=guess").await, 401);
        }
        assert_eq!(log_in("user=+bob&password=guess").await, 429);
        assert_eq!(log_in("user=ann@example.com&password=secret+of+ann@example.com").await, 303);

        let (ann, bob) = (named("ann@example.com"), named("bob"));
        assert_eq!(by_default.send(PROXY, "GET /topics", &ann, "").await.0, 401);
        for (host, headers, status) in [
            (PROXY, ann.clone(), 200),
            (1, ann.clone(), 403),
            (PROXY, String::new(), 401),
            (PROXY, format!("{ann}{bob}"), 403),
            (PROXY, named(""), 403),
            (PROXY, named("nobody"), 403),
            (PROXY, named("admin"), 403),
            (PROXY, named("gantry-inner"), 403),
        ] {
            let (found, response) = console.send(host, "GET /access", &headers, "").await;
            assert_eq!((found, response.contains("set-cookie")), (status, false), "{headers}{response}");
        }
        let (_, denied) = console.send(PROXY, "GET /access", &bob, "").await;
        assert!(denied.contains("User:bob has no permission"), "{denied}");

        let post = async |user: &str, origin: &str, path: &str| {
            console
                .send(PROXY, &format!("POST {path}"), &format!("{user}{origin}"), "do=delete-user&user=bob")
                .await
        };
        for origin in ["", "origin: http://localhost:1\r\n"] {
            assert_eq!(post(&ann, origin, "/changes").await.0, 403);
        }
        let origin = "origin: https://localhost\r\n";
        let (_, preview) = post(&ann, origin, "/changes").await;
        let path = preview.lines().find_map(|line| line.strip_prefix("location: ")).expect(&preview);
        assert_eq!([post(&bob, origin, path).await.0, post(&ann, origin, path).await.0], [404, 303]);
        assert_eq!(users::get_user(&master, "bob", DEADLINE).await.unwrap(), None);
    });
    let log = std::fs::read_to_string(place.file().with_file_name("console.log")).unwrap();
    assert!(log.contains("confirmed user=\"ann@example.com\""), "{log}");
}
