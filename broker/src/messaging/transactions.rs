//! Transactional messages. The *half message* is stored in a topic that consumers cannot read. Its *resolution* either
//! delivers the message (commit) or does not (rollback). Nothing else ends a transaction, unless `transactionCheckMax`
//! is set: the broker then *discards* it after that many checks.
//!
//! - [`half`]: the format of half messages; [`open`]: unresolved half messages and the planning of checks
//! - [`resolve`]: tails the half topic and applies each resolution once; [`checks`]: transaction checks sent to
//!   producers; [`recipient`]: which producer gets one
//! - [`listing`]: admin listing of open transactions; [`intervene`]: an administrator's check, commit or rollback
//! - [`forward`]: copies old half messages to the end of the log; [`origin`]: how such a copy names its first record
//! - [`copies`]: half messages that a client's retry has stored again; `superseded`: ends them before a check
//! - [`proxied`]: index of the open transactions of gRPC clients
//!
//! A committed message references its half message as a delivery references its pending record, see
//! [`crate::messaging::schedule`]. Java's *op record*, which lists resolved half messages, is written after it.
//! Recovery uses both to find the open transactions.

pub mod checks;
pub mod copies;
pub mod forward;
pub mod half;
pub mod intervene;
pub mod listing;
pub mod open;
pub mod origin;
pub mod proxied;
pub mod recipient;
pub mod resolve;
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
