//! The read path for consumers.
//!
//! - [`queue_reader`]: the records of a queue, wherever they are; [`disk_pool`]: threads for reads that block
//! - [`long_polling`]: suspended pulls; [`selector`]: message filters, by [`tags`] or by a [`crate::filter`] expression
//! - `suggest`: the member to pull from next; `redirects`: pulls redirected to the master; `recreated`: pulls from a
//!   recreated topic
//! - `in_memory` and `memory`: the part of the log assumed to be cached
//! - [`cursor`]: internal readers of system topics; [`by_tag`]: admin queries by tag; `by_offset`: by physical offset
//! - `checks`: validation shared by pulls and pops; [`unordered`]: groups that read a FIFO topic out of order

pub(crate) mod by_offset;
pub mod by_tag;
pub(crate) mod checks;
pub mod cursor;
pub mod disk_pool;
pub(crate) mod in_memory;
pub mod long_polling;
mod memory;
pub mod queue_reader;
pub(crate) mod recreated;
pub(crate) mod redirects;
pub mod selector;
pub(crate) mod suggest;
pub mod tags;
pub mod unordered;
