//! The identities that signed requests have established, for authorization outside of a request.
//!
//! The inner user is the account with which the cluster's servers call each other.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use access::{Actions, Mode, Requirement};
use daemon::access::Access;
use parking_lot::Mutex;
use remoting::Mailbox;

/// How long an address may connect to the replication port after a request of the inner user came from it. Gantry
/// slaves send one every 2 s, Java slaves every 10 s.
const SLAVE_TRUST_TTL: Duration = Duration::from_secs(60);

/// Identities established by signed requests, for access decisions that have no request of their own.
#[derive(Default)]
pub struct Callers {
    /// Addresses from which the inner user recently sent a slave's request, with the time.
    slaves: Mutex<HashMap<IpAddr, Instant>>,
    /// The user and the address of each connection's last heartbeat. A proxy's heartbeat is PROXIED_CLIENTS.
    pub(crate) heartbeats: Mutex<HashMap<u64, (String, IpAddr)>>,
    /// The connections that have suspended a request of a tenant.
    pub(crate) with_suspended: Mutex<HashMap<u64, Arc<Mailbox>>>,
}

impl Callers {
    /// Removes the entry of a closed connection.
    pub fn closed(&self, connection: u64) {
        self.heartbeats.lock().remove(&connection);
        self.with_suspended.lock().remove(&connection);
    }

    /// Returns whether a connection may receive a half message of a topic in a transaction check. Needed because any
    /// user can join any producer group.
    pub fn may_check_transaction(&self, access: &Access, connection: u64, topic: &str) -> bool {
        let authorizer = &access.authorizer;
        let may_publish = |(user, from): &(String, IpAddr)| {
            authorizer
                .enabled_account(user)
                .and_then(|user| authorizer.authorize(&user, &Requirement::topic(topic, Actions::PUB), *from))
                .is_ok()
        };
        authorizer.mode() != Mode::Enforce || self.heartbeats.lock().get(&connection).is_some_and(may_publish)
    }

    pub(crate) fn is_trusted_slave(&self, address: IpAddr) -> bool {
        self.slaves.lock().get(&address).is_some_and(|at| at.elapsed() < SLAVE_TRUST_TTL)
    }

    pub(crate) fn trust_slave(&self, address: IpAddr) {
        let mut known = self.slaves.lock();
        known.retain(|_, at| at.elapsed() < SLAVE_TRUST_TTL);
        known.insert(address, Instant::now());
    }
}
