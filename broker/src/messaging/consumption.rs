//! The upkeep of consumer groups, whether they pull or pop. It keeps a group from passing a message that it has not
//! received.
//!
//! - [`retries`]: moves retries to the retry topic that the group's consumers read
//! - [`scan`]: counts what retention has deleted unread; [`skipped`]: counts what an administrator makes a group skip
//! - [`cascade`]: deletions and offset resets, with the state of POP and lite topics that depends on them
//! - [`lag`]: how far a group is behind; [`backlog`]: finds stalled queues; [`unordered`]: recognizes a concurrent
//!   listener on a FIFO topic

pub mod backlog;
pub mod cascade;
pub mod lag;
pub mod retries;
pub mod scan;
pub mod skipped;
pub mod unordered;

use std::ops::Deref;
use std::sync::Arc;

use super::lite::Lite;
use super::pop::{Pop, PopContext};
use crate::catalog::state::Catalog;

/// All that the upkeep of consumer groups may use. Dereferences to the catalog.
pub struct ConsumptionContext {
    pub(crate) catalog: Arc<Catalog>,
    pub(crate) pop: Arc<Pop>,
    pub(crate) lite: Arc<Lite>,
    pub(crate) pop_context: Arc<PopContext>,
}

impl Deref for ConsumptionContext {
    type Target = Catalog;

    #[inline]
    fn deref(&self) -> &Catalog {
        &self.catalog
    }
}
