//! Tests the relay of the listener type `NodeLocal` in front of real brokers. A suspended broker stands for a lost node:
//! its connections stay open and silent, and its kernel still accepts new ones.
//!
//! On a busy machine, the relay may take a running broker for down. The tests reconnect then, as clients do.

use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use daemon::signals::Shutdown;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::NoFields;
use relay::{Config, Location};
use settings::relay_ports::Destination;
use testkit::wait::until;
use tests::connection::Connection;
use tests::group::{Group, Setup};
use tests::ledger::{self, Ledger};

const TOPIC: &str = "Relayed";
/// Each relay has a loopback address of its own, so all can use these ports.
const FIRST_PORT: u16 = 4_000;
/// Far longer than any wait of the relay, so that a timeout means that it has done nothing.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// A broker group whose members know their pods' names, and a relay for it.
struct Relayed {
    group: Group,
    ip: Ipv4Addr,
    shutdown: Shutdown,
    thread: Option<JoinHandle<()>>,
}

impl Relayed {
    fn start(setup: &Setup<'_>) -> Relayed {
        Relayed::with_pod_names(setup, |member| Some(format!("shop/mq-broker-0-{member}")))
    }

    fn with_pod_names(setup: &Setup<'_>, name: impl Fn(usize) -> Option<String>) -> Relayed {
        let group = Group::without_brokers(setup);
        for (member, broker) in group.brokers().enumerate() {
            name(member).inspect(|name| broker.set("podName", name));
            broker.start();
        }
        group.brokers().for_each(|broker| broker.wait_ready());

        let addresses: Vec<SocketAddr> =
            group.brokers().map(|broker| broker.addr().parse().unwrap()).collect();
        let [high, low] = addresses[0].port().to_be_bytes();
        let ip = Ipv4Addr::new(127, 53, high, low);
        let locate = move |group, ordinal| Location {
            address: addresses.get(ordinal as usize).map(SocketAddr::to_string).unwrap_or_default(),
            pod: format!("shop/mq-broker-{group}-{ordinal}"),
            service: None,
        };
        let config = Config {
            locate: Box::new(locate),
            groups: 1,
            bind_address: ip.into(),
            first_port: FIRST_PORT,
            health_port: 0,
            max_connections: 100,
            shutdown_delay: Duration::ZERO,
        };

        let shutdown = Shutdown::new();
        let serving = relay::run(config, shutdown.clone());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let thread = Some(thread::spawn(move || runtime.block_on(serving).unwrap()));
        Relayed { group, ip, shutdown, thread }
    }

    fn address(&self, member: usize) -> SocketAddr {
        let destination = Destination { group: 0, ordinal: member as u32, is_tls_only: false };
        SocketAddr::from((self.ip, destination.port(FIRST_PORT)))
    }

    fn connect(&self, member: usize) -> io::Result<Connection> {
        Connection::connect_from([127, 0, 0, 9], &self.address(member).to_string())?
            .with_timeout(RESPONSE_TIMEOUT)
    }

    /// Connects to the address of `member` until the connection reaches a member that `is_right` accepts.
    fn reach(&self, member: usize, is_right: impl Fn(usize) -> bool) -> (Connection, usize) {
        until(&format!("the address of member {member} to reach the right member"), || {
            let mut connection = self.connect(member).map_err(|e| e.to_string())?;
            let reached = self.reached_by(&mut connection).map_err(|e| e.to_string())?;
            if is_right(reached) { Ok((connection, reached)) } else { Err(format!("it reaches {reached}")) }
        })
    }

    fn reached_by(&self, connection: &mut Connection) -> io::Result<usize> {
        let response = connection.call(RequestCode::GET_BROKER_CONFIG, &NoFields, b"")?;
        let config = String::from_utf8_lossy(&response.body);
        let is_reached = |member: &usize| {
            let port = self.group.broker(*member).addr().parse::<SocketAddr>().unwrap().port();
            config.lines().any(|line| line == format!("listenPort={port}"))
        };
        (0..self.group.members.len())
            .find(is_reached)
            .ok_or_else(|| io::Error::other(format!("{response:?}")))
    }

    /// Sends through the address of `member` until a message is acknowledged.
    fn send(&self, ledger: &Ledger, member: usize, size: usize) {
        until("a send through the relay", || {
            let sent =
                self.connect(member).and_then(|mut connection| ledger.send(&mut connection, TOPIC, 0, size));
            sent.map_err(|e| e.to_string())?.then_some(()).ok_or("it is rejected".to_owned())
        });
    }
}

impl Drop for Relayed {
    fn drop(&mut self) {
        self.shutdown.trigger();
        let ended = self.thread.take().map(JoinHandle::join);
        assert!(thread::panicking() || matches!(ended, Some(Ok(()))), "the relay has failed");
    }
}

/// Returns how a connection ends if the client sends nothing.
fn end_of(connection: &mut Connection) -> ErrorKind {
    connection.receive().unwrap_err().kind()
}

#[test]
fn connections_leave_a_lost_master_and_return_when_it_is_back() {
    let relayed = Relayed::start(&Setup::default());
    let ledger = Ledger::with_failover();

    for _ in 0..2 {
        let master = relayed.group.wait_healthy();
        relayed.send(&ledger, master, 100);
        let (mut idle, _) = relayed.reach(master, |reached| reached == master);

        relayed.group.broker(master).suspend();
        assert_eq!(end_of(&mut idle), ErrorKind::ConnectionReset);
        relayed.send(&ledger, master, 100);

        let (mut displaced, _) = relayed.reach(master, |reached| reached != master);
        relayed.group.broker(master).resume();
        until("the substitute to release the connection", || relayed.reached_by(&mut displaced).is_err());
        relayed.reach(master, |reached| reached == master);
    }

    let master = relayed.group.wait_healthy();
    let report = ledger.judge(&relayed.group.broker(master).addr(), TOPIC, 1);
    assert_eq!((report.violations, report.acknowledged), (vec![], 4));
}

#[test]
fn lost_master_without_elections_refuses_connections_until_it_is_back() {
    let relayed = Relayed::start(&Setup::pair());
    let (mut idle, _) = relayed.reach(0, |reached| reached == 0);
    relayed.reach(1, |reached| reached == 1);

    relayed.group.master().suspend();
    assert_eq!(end_of(&mut idle), ErrorKind::ConnectionReset);
    until("the port to refuse connections", || {
        TcpStream::connect(relayed.address(0)).is_err_and(|e| e.kind() == ErrorKind::ConnectionRefused)
    });

    relayed.group.master().resume();
    relayed.reach(0, |reached| reached == 0);
}

#[test]
fn connections_are_kept_while_no_broker_answers() {
    let relayed = Relayed::start(&Setup::single());
    let (mut connection, _) = relayed.reach(0, |reached| reached == 0);

    relayed.group.master().suspend();
    thread::sleep(Duration::from_secs(3));
    relayed.group.master().resume();

    assert_eq!(relayed.reached_by(&mut connection).unwrap(), 0);
}

#[test]
fn broker_that_answers_no_checks_still_serves_and_another_pod_at_its_address_does_not() {
    let name = |member| (member == 1).then(|| "shop/other-broker-0-1".to_owned());
    let relayed = Relayed::with_pod_names(&Setup::pair(), name);

    relayed.reach(0, |reached| reached == 0);
    until("the port of the other pod to refuse connections", || {
        TcpStream::connect(relayed.address(1)).is_err_and(|e| e.kind() == ErrorKind::ConnectionRefused)
    });
}

#[test]
fn broker_sees_the_client_address_unless_it_does_not_trust_the_relay() {
    for (trusted, expected) in [("127.0.0.0/8", [127, 0, 0, 9]), ("none", [127, 0, 0, 1])] {
        let relayed = Relayed::start(&Setup { config: &[("proxyProtocolFrom", trusted)], ..Setup::single() });
        let (mut connection, _) = relayed.reach(0, |reached| reached == 0);

        assert_eq!(ledger::send(&mut connection, TOPIC, 0, 1, 100).unwrap().code, ResponseCode::SUCCESS);
        let record = until("the message", || {
            Some(ledger::pull(&mut connection, "readers", TOPIC, 0, 0, 0).unwrap().body)
                .filter(|body| !body.is_empty())
        });

        // The born host follows the size, the magic code, the checksum, three offsets and flags, and the born time.
        assert_eq!(record[48..52], expected, "proxyProtocolFrom={trusted}");
    }
}

#[test]
fn messages_larger_than_the_socket_buffers_pass_unchanged() {
    let relayed = Relayed::start(&Setup::single());
    let ledger = Ledger::default();

    for _ in 0..8 {
        relayed.send(&ledger, 0, 3 << 20);
    }

    let report = ledger.judge(&relayed.address(0).to_string(), TOPIC, 1);
    assert_eq!((report.violations, report.stored), (vec![], 8));
}

#[test]
fn stopping_relay_lets_the_broker_answer_held_requests_and_close() {
    let relayed = Relayed::start(&Setup::single());
    relayed.send(&Ledger::default(), 0, 100);
    let (mut connection, _) = relayed.reach(0, |reached| reached == 0);

    let shutdown = relayed.shutdown.clone();
    let held = thread::spawn(move || {
        thread::sleep(Duration::from_millis(500));
        shutdown.trigger();
    });
    let response = ledger::pull(&mut connection, "readers", TOPIC, 0, 1, 50_000).unwrap();
    held.join().unwrap();

    assert_eq!(response.code, ResponseCode::PULL_NOT_FOUND);
    assert_eq!(end_of(&mut connection), ErrorKind::ConnectionReset);
}
