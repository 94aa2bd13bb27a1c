//! A well-behaved client on its own topic, used to verify that misbehaving clients do not affect others.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::Fields;
use testkit::timed::bound;
use testkit::wait::until;

use crate::connection::Connection;
use crate::ledger::{messages, pull, send};

/// The longest that one round may take while other clients misbehave.
const SERVED_WITHIN: Duration = Duration::from_secs(3);

/// Background client that repeatedly sends a message, pulls it and queries the name server.
pub struct Healthy {
    stop: Arc<AtomicBool>,
    rounds: Arc<AtomicU64>,
    thread: JoinHandle<Duration>,
}

impl Healthy {
    /// Starts it, and waits until the broker knows its topic.
    pub fn start(name_server: String, broker: String) -> Healthy {
        let (stop, rounds) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
        let shared = (stop.clone(), rounds.clone());
        let thread = std::thread::spawn(move || run(&name_server, &broker, &shared.0, &shared.1));
        let healthy = Healthy { stop, rounds, thread };
        until("the healthy client to be served", || {
            (healthy.rounds() > 0 || healthy.thread.is_finished()).then_some(())
        });
        healthy
    }

    /// Returns how many rounds it was served.
    pub fn rounds(&self) -> u64 {
        self.rounds.load(Ordering::Relaxed)
    }

    /// Stops it.
    ///
    /// # Panics
    /// When it was not served: a lost connection, a late response, or a wrong one.
    pub fn finish(self) {
        self.stop.store(true, Ordering::Relaxed);
        let longest = self.thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        assert!(longest < bound(SERVED_WITHIN), "a healthy client waited {longest:?}");
    }
}

fn run(name_server: &str, broker: &str, stop: &AtomicBool, rounds: &AtomicU64) -> Duration {
    const TOPIC: &str = "Healthy";
    let mut names = Connection::connect(name_server).expect("the name server takes connections");
    let mut connection = Connection::connect(broker).expect("the broker takes connections");
    let mut longest = Duration::ZERO;
    let mut id = 0;
    while !stop.load(Ordering::Relaxed) {
        let start = Instant::now();
        let sent = send(&mut connection, TOPIC, 0, id, 200).expect("a healthy send is answered");
        assert_eq!(sent.code, ResponseCode::SUCCESS, "a healthy send was rejected: {}", sent.remark);
        let offset = sent.number("queueOffset");
        let pulled =
            pull(&mut connection, "healthy", TOPIC, 0, offset, 0).expect("a healthy pull is answered");
        assert_eq!(pulled.code, ResponseCode::SUCCESS, "a healthy pull was rejected: {}", pulled.remark);
        assert_eq!(messages(&pulled.body).first(), Some(&(offset, id)));
        let topics = names.call(RequestCode::GET_BROKER_CLUSTER_INFO, &Fields(&[]), b"");
        assert_eq!(topics.expect("a healthy query is answered").code, ResponseCode::SUCCESS);
        longest = longest.max(start.elapsed());
        id += 1;
        rounds.store(id, Ordering::Relaxed);
        std::thread::sleep(Duration::from_millis(1));
    }
    longest
}
