//! Transactional messages. The *half message* is stored in a topic that consumers cannot read. Its *resolution* either
//! delivers the message (commit) or does not (rollback, discard).
//!
//! - [`half`]: the format of half messages; [`open`]: unresolved half messages and the planning of checks
//! - [`resolve`]: tails the half topic and applies each resolution once; [`checks`]: transaction checks sent to
//!   producers
//! - [`listing`]: admin listing of open transactions; [`resume`]: restarts checks, also for a discarded transaction
//! - [`copies`]: half messages that a client's retry has stored again; `superseded`: ends them before a check
//! - [`proxied`]: index of the open transactions of gRPC clients
//! - `takeover`: import of a Java master's state
//!
//! A committed message references its half message as a delivery references its pending record, see
//! [`crate::schedule`]. Java's *op record*, which lists resolved half messages, is written after it. Recovery uses both
//! to find the open transactions.

pub mod checks;
pub mod copies;
pub mod half;
pub mod listing;
pub mod open;
pub mod proxied;
pub mod resolve;
pub mod resume;
mod superseded;
pub(crate) mod takeover;

use std::ops::Deref;

use daemon::access::Access;

use self::resolve::Transactions;
use crate::connection::identities::Callers;
use crate::tables::catalog::Catalog;
use crate::tables::clients::Clients;

/// The parts of a broker that transaction checks use. Dereferences to the catalog.
pub struct TransactionContext<'a> {
    pub(crate) catalog: &'a Catalog,
    pub(crate) transactions: &'a Transactions,
    pub(crate) clients: &'a Clients,
    pub(crate) access: &'a Access,
    pub(crate) callers: &'a Callers,
}

impl Deref for TransactionContext<'_> {
    type Target = Catalog;

    #[inline]
    fn deref(&self) -> &Catalog {
        self.catalog
    }
}
