//! Transactional messages. The *half message* is stored in a topic that consumers cannot read. Its *resolution* either
//! delivers the message (commit) or does not (rollback, discard).
//!
//! - [`half`]: the format of half messages; [`open`]: unresolved half messages and the planning of checks
//! - [`resolve`]: tails the half topic and applies each resolution once; [`checks`]: transaction checks sent to
//!   producers
//! - [`listing`]: admin listing of open transactions; [`resume`]: restarts checks, also for a discarded transaction
//! - [`copies`]: half messages that a client's retry has stored again; `superseded`: ends them before a check
//! - [`proxied`]: index of the open transactions of gRPC clients
//!
//! A committed message references its half message as a delivery references its pending record, see
//! [`crate::messaging::schedule`]. Java's *op record*, which lists resolved half messages, is written after it.
//! Recovery uses both to find the open transactions.

pub mod checks;
pub mod copies;
pub mod half;
pub mod listing;
pub mod open;
pub mod proxied;
pub mod resolve;
pub mod resume;
mod superseded;

use std::ops::Deref;
use std::sync::Arc;

use self::resolve::Transactions;
use crate::catalog::state::Catalog;

/// All that transactions may use. Dereferences to the catalog.
pub struct TransactionContext {
    pub(crate) catalog: Arc<Catalog>,
    pub(crate) transactions: Arc<Transactions>,
}

impl Deref for TransactionContext {
    type Target = Catalog;

    #[inline]
    fn deref(&self) -> &Catalog {
        &self.catalog
    }
}
