//! Tests of TLS on a server: which peers are admitted, and that frames arrive intact however they are split.

use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use protocol::codes::RequestCode;
use protocol::requests::NoFields;
use remoting::{Client, ClientOptions, Limits};
use tls::testing::Authority;
use tls::{
    Authorities, ClientAuth, ClientTls, Connector, Identity, Kind, MEMBER_NAME, MemberTls, Mode, Policy,
    Port, Reason, ServerTls, Tls, Trust,
};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::support::*;
use Mode::{Disabled, Enforcing, Permissive};

fn identity(authority: &Authority, name: &str) -> Identity {
    let issued = authority.issue(&[name]);
    Identity::from_pem(issued.certificate.as_bytes(), issued.key.as_bytes()).unwrap()
}

fn trusted(authority: &Authority) -> Authorities {
    Authorities::from_pem(authority.pem().as_bytes()).unwrap()
}

/// Returns a client that trusts any server, so that every rejection comes from the server.
fn trust_all(own: Option<Identity>, name: Option<&str>) -> Connector {
    ClientTls::new(Trust::Any, own.as_ref(), name).unwrap().into()
}

struct Fixture {
    company: Authority,
    cluster: Authority,
    tls: Tls,
    server: Server,
}

impl Fixture {
    async fn start(port: Port, mode: Mode, internal: Mode) -> Fixture {
        let tls = Tls::default();
        let server = Server::start_with(tls.acceptor(port), Limits::default()).await;
        let fixture =
            Fixture { company: Authority::new("company"), cluster: Authority::new("cluster"), tls, server };
        fixture.tls.set(fixture.policy(mode, internal));
        fixture
    }

    fn policy(&self, mode: Mode, internal: Mode) -> Policy {
        Policy {
            mode,
            internal,
            listener_modes: [("outside".to_owned(), Enforcing)].into(),
            server: Some(ServerTls::new(&identity(&self.company, "mq.test"), ClientAuth::None)),
            members: Some(MemberTls::new(&identity(&self.cluster, MEMBER_NAME), &trusted(&self.cluster))),
            ..Policy::default()
        }
    }

    fn member(&self, internal: Mode) -> Tls {
        Tls::new(self.policy(Disabled, internal))
    }

    async fn served(&self, tls: Connector) -> Option<Client> {
        served(&self.server.addr.to_string(), tls).await
    }
}

/// Connects and sends a request. Returns the client if it got a response.
async fn served(addr: &str, tls: Connector) -> Option<Client> {
    let options = ClientOptions { tls, connect_timeout: DEADLINE, ..ClientOptions::default() };
    let client = Client::connect(addr, options).await.ok()?;
    echoes(&client, 100).await.then_some(client)
}

fn pattern(size: usize) -> Vec<u8> {
    let mut bytes = Vec::from_iter(0..251).repeat(size / 251 + 1);
    bytes.truncate(size);
    bytes
}

async fn echoes(client: &Client, size: usize) -> bool {
    let body = pattern(size);
    client
        .call(RequestCode(ECHO), &NoFields, &body, DEADLINE)
        .await
        .is_ok_and(|response| response.body[..] == body)
}

#[tokio::test]
async fn encrypted_read_reports_a_drained_socket_and_loses_no_input() {
    let fixture = Fixture::start(Port::Main, Enforcing, Disabled).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = remoting::resolver::watch(&listener.local_addr().unwrap().to_string());
    let connector = trust_all(None, None);
    let accept = async { fixture.tls.acceptor(Port::Main).accept(listener.accept().await.unwrap().0).await };
    let (peer, socket) = tokio::join!(connector.connect(&addr), accept);
    let mut peer = peer.unwrap();
    let mut socket = socket.unwrap();
    let mut next = async || {
        soon("input", socket.readable()).await.unwrap();
        socket.try_drain(&mut [0; 4]).unwrap()
    };

    peer.write_all(b"12").await.unwrap();
    assert_eq!(next().await, (2, true));

    peer.write_all(b"345678").await.unwrap();
    assert_eq!([next().await, next().await], [(4, false), (2, false)]);

    peer.write_all(b"9").await.unwrap();
    peer.shutdown().await.unwrap();
    assert_eq!([next().await.0, next().await.0], [1, 0]);
}

#[tokio::test]
async fn each_port_admits_the_peers_that_its_modes_allow() {
    let listener = |name: &str| Port::Listener(name.to_owned());
    // The expected results are for a plain client, a TLS client and a member.
    for (port, mode, internal, want) in [
        (Port::Main, Disabled, Disabled, [true, false, false]),
        (Port::Main, Permissive, Disabled, [true, true, false]),
        (Port::Main, Enforcing, Disabled, [false, true, false]),
        (Port::Main, Disabled, Enforcing, [true, false, true]),
        (Port::Main, Enforcing, Permissive, [false, true, true]),
        (listener("outside"), Disabled, Disabled, [false, true, false]),
        (listener("other"), Permissive, Disabled, [true, true, false]),
        (Port::Secure, Disabled, Disabled, [false, true, false]),
        (Port::Controller, Permissive, Permissive, [true, true, true]),
        (Port::Controller, Permissive, Enforcing, [false, false, true]),
        (Port::Members, Enforcing, Permissive, [true, false, true]),
        (Port::Members, Permissive, Enforcing, [false, false, true]),
    ] {
        let fixture = Fixture::start(port.clone(), mode, internal).await;
        let mut got = Vec::new();
        for tls in [Connector::default(), trust_all(None, None), fixture.member(Enforcing).connector()] {
            got.push(fixture.served(tls).await.is_some());
        }
        assert_eq!(got, want, "{port:?} {mode:?} {internal:?}");
        assert_eq!(
            fixture.server.observed.frames.load(SeqCst),
            want.iter().filter(|served| **served).count()
        );
    }
}

#[tokio::test]
async fn member_needs_the_member_name_from_the_cluster_ca() {
    let fixture = Fixture::start(Port::Main, Permissive, Permissive).await;
    for (own, want) in [
        (None, false),
        (Some(identity(&fixture.company, MEMBER_NAME)), false),
        (Some(identity(&fixture.cluster, "somebody.test")), false),
        (Some(identity(&fixture.cluster, MEMBER_NAME)), true),
    ] {
        assert_eq!(fixture.served(trust_all(own, Some(MEMBER_NAME))).await.is_some(), want);
    }
}

#[tokio::test]
async fn a_client_verifies_authority_validity_and_the_name_it_was_given() {
    let fixture = Fixture::start(Port::Main, Permissive, Disabled).await;
    let accepts = async |authority: &Authority, name| {
        fixture.served(Connector::client(authority.pem().as_bytes(), None, name).unwrap()).await.is_some()
    };
    assert!(accepts(&fixture.company, None).await && accepts(&fixture.company, Some("mq.test")).await);
    assert!(!accepts(&fixture.company, Some("other.test")).await);
    assert!(!accepts(&Authority::new("company"), None).await);
    let old = fixture.company.issue_for(&["mq.test"], 2000..2001);
    let old = Identity::from_pem(old.certificate.as_bytes(), old.key.as_bytes()).unwrap();
    fixture.tls.set(Policy {
        server: Some(ServerTls::new(&old, ClientAuth::None)),
        ..fixture.policy(Permissive, Disabled)
    });
    assert!(!accepts(&fixture.company, None).await);
}

#[tokio::test]
async fn certificates_of_clients_are_verified_whether_optional_or_required() {
    let fixture = Fixture::start(Port::Main, Enforcing, Disabled).await;
    let company = trusted(&fixture.company);
    for (clients, without) in
        [(ClientAuth::Optional(&company), true), (ClientAuth::Required(&company), false)]
    {
        let server = Some(ServerTls::new(&identity(&fixture.company, "mq.test"), clients));
        fixture.tls.set(Policy { server, ..fixture.policy(Enforcing, Disabled) });
        for (issuer, want) in
            [(None, without), (Some(&fixture.company), true), (Some(&fixture.cluster), false)]
        {
            let own = issuer.map(|issuer| identity(issuer, "shop.test"));
            assert_eq!(fixture.served(trust_all(own, None)).await.is_some(), want);
        }
    }
}

#[tokio::test]
async fn enforcing_closes_plain_connections_and_keeps_the_others() {
    let fixture = Fixture::start(Port::Main, Permissive, Disabled).await;
    let plain = fixture.served(Connector::default()).await.unwrap();
    let encrypted = fixture.served(trust_all(None, None)).await.unwrap();
    fixture.tls.set(fixture.policy(Enforcing, Disabled));
    soon("the plain one is closed", plain.lost()).await;
    assert!(echoes(&encrypted, 1).await);
    assert_eq!([false, true].map(|tls| fixture.tls.connections(false, tls)), [0, 1]);
}

#[tokio::test]
async fn a_permissive_member_falls_back_and_learns_when_its_peer_is_ready() {
    let fixture = Fixture::start(Port::Main, Disabled, Disabled).await;
    let member = fixture.member(Permissive);
    let old = fixture.served(member.connector()).await.unwrap();
    assert_eq!((old.kind(), old.is_outdated()), (Kind::Plain, false));
    fixture.tls.set(fixture.policy(Disabled, Permissive));
    soon("the link is outdated", old.outdated()).await;
    assert_eq!(fixture.served(member.connector()).await.unwrap().kind(), Kind::Member);
    assert!(echoes(&old, 1).await);
    member.set(Policy { members: None, ..fixture.policy(Disabled, Enforcing) });
    assert!(fixture.served(member.connector()).await.is_none(), "without its files it must not fall back");
}

#[tokio::test]
async fn frames_arrive_whole_at_the_edges_of_records_and_buffers() {
    let fixture = Fixture::start(Port::Main, Enforcing, Disabled).await;
    let client = fixture.served(trust_all(None, None)).await.unwrap();
    let edges = [16 << 10, 64 << 10].into_iter().flat_map(|edge| edge - 40..edge);
    for size in edges.clone() {
        assert!(echoes(&client, size).await, "{size}");
    }
    // Send all at once, more than the socket buffers can hold.
    let start = |size| (size, client.start_call(RequestCode(ECHO), &NoFields, &pattern(size), DEADLINE));
    for (size, call) in edges.chain([12 << 20, 0]).map(start).collect::<Vec<_>>() {
        assert!(call.await.unwrap().body[..] == pattern(size), "{size}");
    }
}

/// Replication writes, never flushes, and reads its peer's reports a few bytes at a time.
#[tokio::test]
async fn buffered_tls_data_is_sent_while_the_writer_only_reads() {
    let fixture = Fixture::start(Port::Members, Disabled, Enforcing).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (addr, connector) = (listener.local_addr().unwrap().to_string(), fixture.tls.connector());
    let accept =
        async { fixture.tls.acceptor(Port::Members).accept(listener.accept().await.unwrap().0).await };
    let server = remoting::resolver::watch(&addr);
    let (mut near, mut far) = tokio::try_join!(connector.connect(&server), accept).unwrap();
    let (chunk, mut written) = (pattern(60_000), Vec::new());
    while let Ok(taken) = tokio::time::timeout(Duration::from_millis(100), near.write(&chunk)).await {
        written.extend_from_slice(&chunk[..taken.unwrap()]);
    }
    let mut read = vec![0; written.len()];
    let respond = async {
        far.read_exact(&mut read).await?;
        far.write_all(&[1, 2]).await
    };
    let (first, ()) = soon("all arrives", async { tokio::try_join!(near.read_u8(), respond) }).await.unwrap();
    assert_eq!((first, soon("the rest", near.read_u8()).await.unwrap()), (1, 2));
    assert!(read == written);
}

async fn drip(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) {
    while let Ok(byte) = from.read_u8().await
        && to.write_u8(byte).await.is_ok()
    {
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn a_handshake_may_follow_a_proxy_header_and_come_byte_by_byte() {
    let fixture = Fixture::start(Port::Main, Enforcing, Disabled).await;
    let balancer = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (addr, server) = (balancer.local_addr().unwrap().to_string(), fixture.server.addr);
    tokio::spawn(async move {
        let ends = [balancer.accept().await.unwrap().0, TcpStream::connect(server).await.unwrap()];
        ends.iter().for_each(|end| end.set_nodelay(true).unwrap());
        let [(from_client, to_client), (from_server, to_server)] = ends.map(TcpStream::into_split);
        let header = b"PROXY TCP4 203.0.113.7 10.0.0.2 4711 10911\r\n".as_slice();
        tokio::join!(drip(header.chain(from_client), to_server), drip(from_server, to_client));
    });
    assert!(served(&addr, trust_all(None, None)).await.is_some());
    assert_eq!(*fixture.server.observed.peers.lock(), ["203.0.113.7:4711".parse().unwrap()]);
}

#[tokio::test]
async fn truncated_corrupt_oversized_or_stalled_handshake_closes_only_its_connection() {
    let fixture = Fixture::start(Port::Main, Enforcing, Disabled).await;
    let healthy = fixture.served(trust_all(None, None)).await.unwrap();
    let mut hello = Vec::new();
    ClientTls::new(Trust::Any, None, None)
        .unwrap()
        .begin("mq.test:1")
        .unwrap()
        .write_tls(&mut hello)
        .unwrap();
    let is_closed = async |bytes: &[u8], hangs_up: bool| {
        let mut stream = fixture.server.connect().await.stream;
        if stream.write_all(bytes).await.is_ok() && hangs_up {
            let _ = stream.shutdown().await;
        }
        let _ = soon("the server closes", stream.read_to_end(&mut Vec::new())).await;
    };
    for at in 1..hello.len() {
        is_closed(&hello[..at], true).await;
        is_closed(&[&hello[..at], &[!hello[at]], &hello[at + 1..]].concat(), true).await;
    }
    // Two records of a hello that claims 60,000 bytes.
    let record = [&[0x16, 3, 1, 0x40, 0, 1, 0, 0xea, 0x60][..], &[0; 0x4000 - 4]].concat();
    is_closed(&record.repeat(2), false).await;
    assert_eq!(fixture.tls.rejected(Reason::Handshake), 2 * hello.len() as u64 - 1);
    fixture
        .tls
        .set(Policy { handshake_timeout: Duration::from_millis(50), ..fixture.policy(Enforcing, Disabled) });
    is_closed(&hello, false).await;
    assert_eq!(fixture.tls.rejected(Reason::Timeout), 1);
    assert!(echoes(&healthy, 1).await);
    assert_eq!(fixture.server.stats.connections.load(SeqCst), 1);
}
