//! The state that the tasks of a relay share.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use daemon::signals::Shutdown;
use remoting::port_limit::PortLimit;
use tokio::sync::{Mutex, Notify, watch};

use crate::config::Config;
use crate::routing::View;

/// A running relay.
pub(crate) struct Relay {
    pub(crate) config: Config,
    /// By index.
    pub(crate) groups: Vec<Group>,
    pub(crate) limit: Mutex<PortLimit>,
    /// Answers from all brokers. While it grows, the relay's own network works.
    pub(crate) answers: AtomicU64,
    /// Connections that were reset because their broker was down.
    pub(crate) resets: AtomicU64,
    /// Triggered when the ports close, and the connections must move to the next relay.
    pub(crate) draining: Shutdown,
}

/// A broker group, which need not exist. It is checked only while it has a Service or clients.
#[derive(Default)]
pub(crate) struct Group {
    pub(crate) view: watch::Sender<View>,
    pub(crate) connections: AtomicUsize,
    /// Set by [`Group::keep_checking`], and cleared by the task that checks the group.
    pub(crate) was_used: AtomicBool,
    /// Notified by [`Group::keep_checking`].
    pub(crate) wanted: Notify,
}

impl Group {
    /// Starts the checks, or keeps them from ending.
    pub(crate) fn keep_checking(&self) {
        self.was_used.store(true, Ordering::Relaxed);
        self.wanted.notify_one();
    }
}

impl Relay {
    pub(crate) fn new(config: Config) -> Relay {
        Relay {
            groups: (0..config.groups).map(|_| Group::default()).collect(),
            limit: Mutex::new(PortLimit::new("relay", config.max_connections)),
            answers: AtomicU64::new(0),
            resets: AtomicU64::new(0),
            draining: Shutdown::new(),
            config,
        }
    }

    pub(crate) fn group(&self, index: u32) -> &Group {
        &self.groups[index as usize]
    }
}
