//! Runs producers and a consumer at every member regardless of its role, like clients with permanently stale routes.
//! They continue through every fault and record results in a ledger.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread::{JoinHandle, sleep, spawn};
use std::time::{Duration, Instant};

use protocol::codes::ResponseCode;
use testkit::campaign::size;
use testkit::wait::until;
use tests::connection::Connection;
use tests::ledger::{Ledger, messages, pull};

use crate::failover::{QUEUES, TOPIC};

const BODY_BYTES: usize = 500;
/// Messages per second that one producer offers at most; each has one send in flight.
const RATE_PER_PRODUCER: u64 = 200;
/// Pause after a failure, and after a consumer has read everything.
const BACKOFF: Duration = Duration::from_millis(20);

/// How much the producers send.
#[derive(Clone, Copy, Debug)]
pub struct Load {
    /// Messages offered per second.
    rate: u64,
    /// The least number of messages that are acknowledged between two faults.
    pub between_faults: usize,
}

impl Load {
    pub const LIGHT: Load = Load { rate: 300, between_faults: 30 };
    pub const HEAVY: Load = Load { rate: 5_000, between_faults: 3_500 };

    /// Returns the heavy load in a campaign, otherwise the light one.
    pub fn scaled() -> Load {
        size(Load::LIGHT, Load::HEAVY)
    }
}

/// Running clients; dropping it stops them.
pub struct Traffic {
    shared: Arc<Shared>,
    clients: Vec<JoinHandle<()>>,
}

/// The write pause and the failures that producers observed in an interval.
#[derive(Debug, Default)]
pub struct SendStats {
    /// The longest time in which no send was acknowledged.
    pub pause: Duration,
    /// Number of unacknowledged sends, by member and error.
    pub failed: BTreeMap<(usize, String), u64>,
}

struct Shared {
    ledger: Ledger,
    stop: AtomicBool,
    progress: Mutex<Progress>,
}

struct Progress {
    seen: SendStats,
    last_acknowledged: Instant,
    /// For each member, the start time of the latest send that it acknowledged.
    began: Vec<Option<Instant>>,
}

impl Traffic {
    /// Starts clients at the members with these addresses, with a light load.
    pub fn start(members: &[String]) -> Traffic {
        Traffic::with_load(members, Load::LIGHT)
    }

    pub fn with_load(members: &[String], load: Load) -> Traffic {
        let progress = Progress {
            seen: SendStats::default(),
            last_acknowledged: Instant::now(),
            began: vec![None; members.len()],
        };
        let shared = Arc::new(Shared {
            ledger: Ledger::with_failover(),
            stop: AtomicBool::new(false),
            progress: Mutex::new(progress),
        });
        let producers = (load.rate.div_ceil(RATE_PER_PRODUCER) as usize).max(2 * members.len());
        let interval = Duration::from_secs(producers as u64) / load.rate as u32;
        let mut clients = Vec::new();
        for number in 0..producers {
            let (shared, member) = (shared.clone(), number % members.len());
            let addr = members[member].clone();
            clients.push(spawn(move || shared.produce(member, &addr, number as i32 % QUEUES, interval)));
        }
        for addr in members {
            let (shared, addr) = (shared.clone(), addr.clone());
            clients.push(spawn(move || shared.consume(&addr)));
        }
        Traffic { shared, clients }
    }

    pub fn ledger(&self) -> &Ledger {
        &self.shared.ledger
    }

    /// Returns whether a member has acknowledged a send that began after `moment`.
    pub fn acknowledged_since(&self, member: usize, moment: Instant) -> bool {
        self.shared.progress().began[member] > Some(moment)
    }

    /// Waits until each of these members has acknowledged a send that begins from now on.
    pub fn wait_served_by(&self, members: impl IntoIterator<Item = usize>) {
        let now = Instant::now();
        for member in members {
            self.wait(&format!("member {member} to acknowledge a send"), || {
                self.acknowledged_since(member, now)
            });
        }
    }

    /// Waits until a further send to this member has failed.
    pub fn wait_for_failure_at(&self, member: usize) {
        let failures = || -> u64 {
            let progress = self.shared.progress();
            progress.seen.failed.iter().filter(|((at, _), _)| *at == member).map(|(_, count)| count).sum()
        };
        let before = failures();
        self.wait(&format!("a send to member {member} to fail"), || failures() > before);
    }

    /// Waits until `count` more sends are acknowledged.
    pub fn wait_for_more(&self, count: usize) {
        let enough = self.ledger().acknowledged() + count;
        self.wait("sends to be acknowledged", || self.ledger().acknowledged() >= enough);
    }

    /// Returns and resets the statistics collected since the last call.
    pub fn take_stats(&self) -> SendStats {
        std::mem::take(&mut self.shared.progress().seen)
    }

    /// Stops the clients, and panics if one of them did.
    pub fn stop(&mut self) {
        self.shared.stop.store(true, Ordering::Relaxed);
        for client in self.clients.drain(..) {
            client.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        }
    }

    fn wait(&self, what: &str, condition: impl Fn() -> bool) {
        until(what, || {
            assert!(!self.clients.iter().any(JoinHandle::is_finished), "a client thread failed an assertion");
            if condition() { Ok(()) } else { Err(format!("{:?}", self.shared.progress().seen)) }
        });
    }
}

impl Drop for Traffic {
    fn drop(&mut self) {
        self.shared.stop.store(true, Ordering::Relaxed);
        // Panics are ignored: a test that did not call `stop` is already failing.
        self.clients.drain(..).for_each(|client| drop(client.join()));
    }
}

impl Shared {
    fn produce(&self, member: usize, addr: &str, queue: i32, interval: Duration) {
        let mut due = Instant::now();
        self.repeat(addr, |talk| {
            let began = Instant::now();
            let code = self.ledger.send_for_code(talk, TOPIC, queue, BODY_BYTES);
            match &code {
                Ok(ResponseCode::SUCCESS) => self.record_acknowledged(member, began),
                Ok(code) => self.record_failed(member, format!("code {}", code.0)),
                Err(error) => self.record_failed(member, error.kind().to_string()),
            }
            // Catches up after jitter, but not after an outage.
            due = (due + interval).max(began - BACKOFF);
            sleep(due.saturating_duration_since(Instant::now()));
            code.map(drop)
        });
    }

    fn record_acknowledged(&self, member: usize, began: Instant) {
        let mut progress = self.progress();
        let pause = std::mem::replace(&mut progress.last_acknowledged, Instant::now()).elapsed();
        progress.seen.pause = progress.seen.pause.max(pause);
        progress.began[member] = progress.began[member].max(Some(began));
    }

    fn record_failed(&self, member: usize, how: String) {
        *self.progress().seen.failed.entry((member, how)).or_default() += 1;
    }

    /// Reads at the tail of every queue, where a member could expose messages that are later truncated.
    fn consume(&self, addr: &str) {
        let mut next = [0; QUEUES as usize];
        self.repeat(addr, |talk| {
            let mut is_behind = false;
            for (queue, next) in (0..).zip(&mut next) {
                let response = pull(talk, "Tail", TOPIC, queue, *next, 0)?;
                if response.code == ResponseCode::PULL_OFFSET_MOVED {
                    assert_eq!(
                        response.number("nextBeginOffset"),
                        *next,
                        "{addr} moves a consumer: {response:?}"
                    );
                }
                if response.code != ResponseCode::SUCCESS {
                    continue;
                }
                for (offset, id) in messages(&response.body) {
                    assert_eq!(offset, *next, "queue {queue} of {addr} skips a message");
                    self.ledger.record_delivery((queue, offset), id);
                    *next += 1;
                }
                is_behind |= *next < response.number("maxOffset");
            }
            if !is_behind {
                sleep(BACKOFF);
            }
            Ok(())
        });
    }

    fn repeat(&self, addr: &str, mut step: impl FnMut(&mut Connection) -> std::io::Result<()>) {
        let is_running = || !self.stop.load(Ordering::Relaxed);
        while is_running() {
            if let Ok(mut talk) = Connection::connect(addr) {
                while is_running() && step(&mut talk).is_ok() {}
            }
            sleep(BACKOFF);
        }
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(|e| e.into_inner())
    }
}
