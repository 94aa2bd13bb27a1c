//! Checks the replicas of one broker group, and publishes their states.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use daemon::addresses::bind_udp;
use remoting::canonical;
use remoting::resolver::{self, Endpoint};
use settings::relay_ports::MAX_REPLICAS;
use tokio::net::UdpSocket;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};
use tracing::{debug, info, warn};

use crate::check::{Answer, MAX_DATAGRAM, Request};
use crate::config::Location;
use crate::member::{CHECK_INTERVAL, Member, State};
use crate::routing::View;
use crate::shared::Relay;

/// How long a broker group is still checked without a connection or a Service.
const UNUSED_TIMEOUT: Duration = Duration::from_secs(600);
/// How often the first lookups are looked at, so that the first connection does not wait for a whole interval.
const LOOKUP_POLL: Duration = Duration::from_millis(5);
/// How long a broker that has gone is looked up promptly. One that stays away must not load DNS from every node.
const PROMPT_LOOKUPS: Duration = Duration::from_secs(120);

/// Checks the broker group whenever it is wanted. Never returns.
pub(crate) async fn run(relay: Arc<Relay>, index: u32) {
    let group = relay.group(index);
    loop {
        group.wanted.notified().await;
        if !group.was_used.load(Relaxed) {
            continue;
        }

        match bind_udp(SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), 0)) {
            Ok(socket) => Checker::new(&relay, index, socket).run().await,
            Err(e) => {
                warn!("open a socket to check broker group {index}: {e}; retrying with the next connection");
                sleep(CHECK_INTERVAL).await;
            }
        }
        group.view.send_replace(View::default());
    }
}

/// Sends a request. A socket of [`bind_udp`] may be of either address family.
pub(crate) async fn send(socket: &UdpSocket, request: Request<'_>, to: SocketAddr) -> io::Result<()> {
    let to = match (socket.local_addr()?.ip(), to.ip()) {
        (IpAddr::V6(_), IpAddr::V4(ip)) => SocketAddr::new(ip.to_ipv6_mapped().into(), to.port()),
        _ => to,
    };
    socket.send_to(&request.encode(), to).await.map(drop)
}

struct Checker<'a> {
    relay: &'a Relay,
    index: u32,
    socket: UdpSocket,
    replicas: [Replica; MAX_REPLICAS],
}

struct Replica {
    pod: String,
    endpoint: Endpoint,
    member: Member,
    answered_at: Option<Instant>,
}

impl<'a> Checker<'a> {
    fn new(relay: &'a Relay, index: u32, socket: UdpSocket) -> Checker<'a> {
        let replica = |ordinal: usize| {
            let Location { address, pod, .. } = (relay.config.locate)(index, ordinal as u32);
            Replica { pod, endpoint: resolver::watch(&address), member: Member::default(), answered_at: None }
        };
        Checker { relay, index, socket, replicas: std::array::from_fn(replica) }
    }

    /// Returns when the broker group has been unused for [`UNUSED_TIMEOUT`].
    async fn run(mut self) {
        let group = self.relay.group(self.index);
        let started_at = Instant::now();
        let mut used_at = started_at;
        let mut answers = self.relay.answers.load(Relaxed);
        let mut datagram = [0; MAX_DATAGRAM];
        let mut ticks = interval(CHECK_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

        while used_at.elapsed() < UNUSED_TIMEOUT {
            tokio::select! {
                // Answers that have arrived count before the interval ends.
                biased;
                received = self.socket.recv_from(&mut datagram) => match received {
                    Ok((length, from)) => self.on_datagram(&datagram[..length], from),
                    Err(e) => debug!("receive an answer from broker group {}: {e}", self.index),
                },
                _ = ticks.tick() => {
                    let before = std::mem::replace(&mut answers, self.relay.answers.load(Relaxed));
                    self.check_all(answers != before).await;
                    self.take_addresses().await;
                }
                () = sleep(LOOKUP_POLL), if started_at.elapsed() < CHECK_INTERVAL => self.take_addresses().await,
            }

            self.publish();
            if group.was_used.swap(false, Relaxed) || group.connections.load(Relaxed) > 0 {
                used_at = Instant::now();
            }
        }
    }

    fn on_datagram(&mut self, datagram: &[u8], from: SocketAddr) {
        let Some((ordinal, answer)) = Answer::decode(datagram) else { return };
        let Some(replica) = self.replicas.get_mut(usize::from(ordinal)) else { return };

        if replica.member.on_answer(canonical(from), answer) {
            self.relay.answers.fetch_add(1, Relaxed);
            replica.answered_at = answer.is_expected_pod.then(Instant::now).or(replica.answered_at);
        }
    }

    async fn check_all(&mut self, others_answered: bool) {
        for ordinal in 0..MAX_REPLICAS {
            let address = self.replicas[ordinal].member.on_tick(others_answered);
            self.check(ordinal, address).await;
        }
    }

    async fn take_addresses(&mut self) {
        for ordinal in 0..MAX_REPLICAS {
            let Replica { endpoint, member, answered_at, .. } = &mut self.replicas[ordinal];
            let is_up = matches!(member.state(), State::Up(..));
            if !is_up && answered_at.is_some_and(|at| at.elapsed() < PROMPT_LOOKUPS) {
                endpoint.refresh();
            }

            let new_address = member.on_resolved(&endpoint.known());
            self.check(ordinal, new_address).await;
        }
    }

    async fn check(&self, ordinal: usize, address: Option<SocketAddr>) {
        let Some(address) = address else { return };
        let pod = &self.replicas[ordinal].pod;

        // A check that cannot be sent stays unanswered.
        if let Err(e) = send(&self.socket, Request::Check { token: ordinal as u8, pod }, address).await {
            debug!("check {pod} at {address}: {e}");
        }
    }

    fn publish(&self) {
        let next: View = std::array::from_fn(|ordinal| self.replicas[ordinal].member.state());

        self.relay.group(self.index).view.send_if_modified(|view| {
            for ((before, after), replica) in view.iter().zip(&next).zip(&self.replicas) {
                log_change(&replica.pod, before, after);
            }
            std::mem::replace(view, next) != next
        });
    }
}

fn log_change(pod: &str, before: &State, after: &State) {
    if std::mem::discriminant(before) == std::mem::discriminant(after) {
        return;
    }

    match after {
        State::Up(address, _) => info!(%address, "{pod} is up"),
        State::Down => info!("{pod} is down"),
        State::Unknown(address) => warn!(
            "{pod} does not answer checks, so its loss would not be noticed; if it runs, allow UDP from relays to {address}"
        ),
        State::Pending | State::Absent => {}
    }
}
