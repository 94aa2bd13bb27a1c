//! Background senders that keep sending through faults and record each outcome in a ledger.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use crate::connection::Connection;
use crate::ledger::Ledger;
use crate::sizes::Sizes;

/// Delay after a send that was not acknowledged.
const FAILURE_BACKOFF: Duration = Duration::from_millis(50);

/// Target and parameters of a load.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The broker, `ip:port`.
    pub addr: String,
    /// The topic.
    pub topic: &'static str,
    /// Its queues; senders share them.
    pub queues: u32,
    /// Connections with one send in flight each.
    pub senders: u32,
    /// Sizes of bodies.
    pub sizes: Sizes,
    /// Delay after each acknowledged send.
    pub pause: Duration,
    /// Sends in all; without it, until the load is stopped.
    pub count: Option<u64>,
}

/// Running senders; dropping it stops them.
#[derive(Debug)]
pub struct Load {
    stop: Arc<AtomicBool>,
    senders: Vec<JoinHandle<()>>,
}

impl Load {
    /// Starts the senders.
    pub fn start(ledger: &Arc<Ledger>, plan: &Plan) -> Load {
        let stop = Arc::new(AtomicBool::new(false));
        let senders = (0..plan.senders).map(|number| {
            let (ledger, plan, stop) = (ledger.clone(), plan.clone(), stop.clone());
            std::thread::spawn(move || keep_sending(&ledger, &plan, number, &stop))
        });
        Load { senders: senders.collect(), stop }
    }

    /// Returns whether all planned messages have been sent.
    pub fn is_finished(&self) -> bool {
        self.senders.iter().all(JoinHandle::is_finished)
    }

    /// Stops the senders after their in-flight sends complete.
    ///
    /// # Panics
    /// When a sender panicked on an invalid response.
    pub fn stop(mut self) {
        self.stop.store(true, Ordering::Relaxed);
        for sender in self.senders.drain(..) {
            sender.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        }
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        // A load is dropped without `stop` only in a failing test, so sender panics are ignored.
        self.senders.drain(..).for_each(|sender| drop(sender.join()));
    }
}

fn keep_sending(ledger: &Ledger, plan: &Plan, number: u32, stop: &AtomicBool) {
    let queue = (number % plan.queues) as i32;
    let is_done = || stop.load(Ordering::Relaxed) || plan.count.is_some_and(|count| ledger.sent() >= count);
    while !is_done() {
        let Ok(mut connection) = Connection::connect(&plan.addr) else {
            std::thread::sleep(Duration::from_millis(5));
            continue;
        };
        while !is_done() {
            let Ok(acknowledged) = ledger.send(&mut connection, plan.topic, queue, plan.sizes) else { break };
            std::thread::sleep(if acknowledged { plan.pause } else { FAILURE_BACKOFF });
        }
    }
}
