//! Ends connections whose peer's host no longer responds. Every [`crate::Socket`] takes part, so other code only has to
//! wrap its TCP streams. The peer's kernel does the responding: a process that is idle, suspended or not reading stays
//! connected.
//!
//! | The send queue is | The kernel sends | The connection is ended by |
//! |---|---|---|
//! | empty | keepalive probes | the kernel |
//! | not empty | retransmissions, or probes of a closed window | a thread that reads the kernel's statistics |
//!
//! `TCP_USER_TIMEOUT` cannot replace the thread. Since Linux 5.11 it also ends the connection of a live peer that keeps
//! its window closed. And it starts again with a write, so a write just before it expires would double the wait.
//!
//! The thread also resets clients that do not read, if their send queues exceed the bound of [`crate::buffers`].

mod statistics;

use std::io;
use std::ops::Deref;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, LazyLock, Weak};
use std::thread;
use std::time::Duration;

use rustix::net::sockopt;
use tokio::net::TcpStream;
use tracing::{debug, warn};

use crate::buffers::{self, Backlog, STALL_TIMEOUT};
use statistics::{Kernel, SendQueue};

/// How often the sockets with a send queue are checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The shortest timeout. It allows for three keepalive probes, at the kernel's resolution of a second.
const MIN_TIMEOUT_S: u64 = 4;
/// The kernel probes a closed window ever less often, so one lost probe can mean a long silence.
const MIN_WINDOW_PROBES: u8 = 2;

static TIMEOUT_S: AtomicU64 = AtomicU64::new(10);

/// Takes the sockets that were written to. It holds at most one entry for each.
static WRITTEN: LazyLock<Sender<Weak<WatchedStream>>> = LazyLock::new(|| {
    let (sender, receiver) = mpsc::channel();
    if let Err(e) = thread::Builder::new().name("dead-peers".to_owned()).spawn(move || watch(&receiver)) {
        warn!("start the thread that finds dead peers: {e}; only idle connections are checked");
    }
    sender
});

/// Sets how long a peer may be silent (`deadPeerTimeoutSeconds`), for all later connections of this process.
pub fn set_timeout(timeout: Duration) {
    TIMEOUT_S.store(timeout.as_secs().max(MIN_TIMEOUT_S), Relaxed);
}

/// Turns on keepalive probes. Only needed for a stream that may wait for long before it becomes a [`crate::Socket`].
pub fn probe(tcp: &TcpStream) {
    set_keepalive(tcp, TIMEOUT_S.load(Relaxed));
}

/// A TCP stream that is reset when its peer is dead.
pub(crate) struct WatchedStream {
    tcp: TcpStream,
    timeout_s: AtomicU64,
    /// Whether the thread checks this stream.
    is_listed: AtomicBool,
    /// Whether its send queue counts against the bound for all clients.
    is_client: AtomicBool,
}

impl WatchedStream {
    pub fn new(tcp: TcpStream) -> Arc<WatchedStream> {
        let timeout_s = TIMEOUT_S.load(Relaxed);
        set_keepalive(&tcp, timeout_s);
        Arc::new(WatchedStream {
            tcp,
            timeout_s: timeout_s.into(),
            is_listed: AtomicBool::new(false),
            is_client: AtomicBool::new(false),
        })
    }

    pub fn set_client(&self, is_client: bool) {
        self.is_client.store(is_client, Relaxed);
    }

    pub fn is_client(&self) -> bool {
        self.is_client.load(Relaxed)
    }

    /// Returns whether the peer has accepted nothing for [`STALL_TIMEOUT`]. That is assumed if the kernel does not tell.
    pub fn has_stalled(&self) -> bool {
        let queue = Kernel::default().send_queue(&self.tcp).ok().flatten();
        queue.is_none_or(|queue| stalled_for(&queue) >= STALL_TIMEOUT)
    }

    /// Reduces the timeout to two fifths of the process's.
    pub fn shorten_timeout(&self) {
        let timeout_s = (TIMEOUT_S.load(Relaxed) * 2 / 5).max(MIN_TIMEOUT_S);
        if self.timeout_s.swap(timeout_s, Relaxed) != timeout_s {
            set_keepalive(&self.tcp, timeout_s);
        }
    }

    /// Must be called after each write. It costs one load, except for the first write after a check.
    #[inline]
    pub fn on_written(self: &Arc<Self>) {
        if !self.is_listed.load(SeqCst) {
            self.list();
        }
    }

    #[cold]
    fn list(self: &Arc<Self>) {
        if !self.is_listed.swap(true, SeqCst) {
            let _ = WRITTEN.send(Arc::downgrade(self));
        }
    }
}

impl Deref for WatchedStream {
    type Target = TcpStream;

    #[inline]
    fn deref(&self) -> &TcpStream {
        &self.tcp
    }
}

/// When the kernel probes an idle connection. It ends the connection one interval after the last unanswered probe.
#[derive(Debug, PartialEq, Eq)]
struct Keepalive {
    idle_s: u64,
    interval_s: u64,
    probes: u64,
}

fn decide_keepalive(timeout_s: u64) -> Keepalive {
    let interval_s = (timeout_s / 10).max(1);
    let probes = (timeout_s * 3).div_ceil(5) / interval_s;
    Keepalive { idle_s: timeout_s - probes * interval_s, interval_s, probes }
}

fn set_keepalive(tcp: &TcpStream, timeout_s: u64) {
    let Keepalive { idle_s, interval_s, probes } = decide_keepalive(timeout_s);
    let result = sockopt::set_tcp_keepidle(tcp, Duration::from_secs(idle_s))
        .and_then(|()| sockopt::set_tcp_keepintvl(tcp, Duration::from_secs(interval_s)))
        .and_then(|()| sockopt::set_tcp_keepcnt(tcp, probes as u32))
        .and_then(|()| sockopt::set_socket_keepalive(tcp, true));
    if let Err(e) = result {
        debug!("turn on TCP keepalive: {e}");
    }
}

/// The result of checking a socket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verdict {
    /// The send queue is empty, so keepalive applies.
    Idle,
    /// The peer has responded to everything so far.
    Responding,
    /// A response is due. It may be on its way.
    Waiting,
    Dead,
}

fn decide_verdict(queue: &SendQueue, previous: Verdict, timeout: Duration) -> Verdict {
    let is_waiting = queue.unanswered_probes >= MIN_WINDOW_PROBES
        || (queue.has_data_in_flight && queue.since_sent <= queue.since_received);
    if queue.bytes == 0 {
        Verdict::Idle
    } else if !is_waiting {
        Verdict::Responding
    } else if previous == Verdict::Waiting && queue.since_received >= timeout {
        Verdict::Dead
    } else {
        Verdict::Waiting
    }
}

/// Returns for how long the kernel has been unable to send what is queued.
fn stalled_for(queue: &SendQueue) -> Duration {
    if queue.bytes == 0 { Duration::ZERO } else { queue.since_sent }
}

/// The body of the thread. It sleeps while nothing is written, and ends with the process.
fn watch(written: &Receiver<Weak<WatchedStream>>) {
    let mut kernel = Kernel::default();
    let mut listed = Vec::new();
    let mut has_warned = false;
    let mut is_quiet = true;

    loop {
        // While streams are written in every round, waiting for the next write would only add a wake-up.
        if is_quiet {
            listed.extend(written.recv().map(|stream| (stream, Verdict::Idle)));
        }
        thread::sleep(CHECK_INTERVAL);
        listed.extend(written.try_iter().map(|stream| (stream, Verdict::Idle)));
        is_quiet = listed.is_empty();

        let mut backlogs = Vec::new();
        listed.retain_mut(|(stream, verdict)| {
            let Some(stream) = stream.upgrade() else { return false };
            check(&mut kernel, &stream, verdict, &mut backlogs).unwrap_or_else(|e| {
                if !std::mem::replace(&mut has_warned, true) {
                    warn!(
                        "read TCP statistics: {e}; dead peers are noticed only on idle connections; \
                         allow netlink sockets and load the kernel module tcp_diag"
                    );
                }
                false
            })
        });
        reset_stalled(&buffers::excess(backlogs));
    }
}

fn reset_stalled(clients: &[Arc<WatchedStream>]) {
    let Some(first) = clients.first() else { return };
    warn!(
        clients = clients.len(),
        first = ?first.peer_addr().ok(),
        "connections reset: their clients do not read, and the kernel holds too much of the memory limit for them"
    );

    for client in clients {
        // It fails only if the connection has ended by itself.
        let _ = rustix::net::connect_unspec(&client.tcp);
    }
}

/// Updates the verdict on a stream, and resets the stream if its peer is dead. Returns whether to check it again.
fn check(
    kernel: &mut Kernel,
    stream: &Arc<WatchedStream>,
    verdict: &mut Verdict,
    backlogs: &mut Vec<Backlog<Arc<WatchedStream>>>,
) -> io::Result<bool> {
    // Clear this first: a write that the statistics miss then lists the stream again.
    stream.is_listed.store(false, SeqCst);
    let Some(queue) = kernel.send_queue(stream)? else { return Ok(false) };
    if queue.bytes > 0 && stream.is_client() {
        backlogs.push(Backlog {
            client: stream.clone(),
            bytes: queue.bytes.into(),
            stalled_for: stalled_for(&queue),
        });
    }

    *verdict = decide_verdict(&queue, *verdict, Duration::from_secs(stream.timeout_s.load(Relaxed)));
    match verdict {
        Verdict::Idle => Ok(false),
        // If a write has listed it in the meantime, that entry replaces this one. The verdict is then delayed by a check.
        Verdict::Responding | Verdict::Waiting => Ok(!stream.is_listed.swap(true, SeqCst)),
        Verdict::Dead => {
            debug!(peer = ?stream.peer_addr().ok(), "connection reset: silent for {:?}", queue.since_received);
            // Unlike a shutdown, this discards the send queue, and the stream's owner gets an error.
            rustix::net::connect_unspec(&stream.tcp)?;
            Ok(false)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keepalive_ends_a_connection_exactly_at_the_timeout() {
        assert_eq!(decide_keepalive(4), Keepalive { idle_s: 1, interval_s: 1, probes: 3 });
        assert_eq!(decide_keepalive(10), Keepalive { idle_s: 4, interval_s: 1, probes: 6 });
        for timeout_s in MIN_TIMEOUT_S..=3600 {
            let Keepalive { idle_s, interval_s, probes } = decide_keepalive(timeout_s);
            assert_eq!(idle_s + probes * interval_s, timeout_s);
            assert!(idle_s >= 1 && (3..=127).contains(&probes), "{timeout_s}");
        }
    }

    #[test]
    fn only_a_peer_that_owes_a_response_for_two_checks_is_dead() {
        use Verdict::*;

        let queue = |bytes, has_data_in_flight, unanswered_probes, sent_s, received_s| SendQueue {
            bytes,
            has_data_in_flight,
            unanswered_probes,
            since_sent: Duration::from_secs(sent_s),
            since_received: Duration::from_secs(received_s),
        };
        for (case, queue, previous, expected) in [
            ("keepalive probes", queue(0, false, 5, 60, 60), Waiting, Idle),
            ("retransmissions", queue(1, true, 0, 1, 9), Waiting, Waiting),
            ("retransmissions for too long", queue(1, true, 0, 1, 10), Waiting, Dead),
            ("a retransmission just now", queue(1, true, 0, 0, 60), Responding, Waiting),
            ("a peer that drops data but responds", queue(1, true, 0, 61, 60), Waiting, Responding),
            ("a closed window", queue(1, false, 0, 90, 60), Waiting, Responding),
            ("one lost probe", queue(1, false, 1, 90, 60), Waiting, Responding),
            ("two lost probes", queue(1, false, 2, 90, 60), Waiting, Dead),
        ] {
            assert_eq!(decide_verdict(&queue, previous, Duration::from_secs(10)), expected, "{case}");
        }
    }
}
