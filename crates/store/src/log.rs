//! The commit log: an append-only sequence of records, stored in segment files.

pub(crate) mod cache;
pub(crate) mod error;
pub(crate) mod find;
pub(crate) mod flush;
pub mod follow;
pub(crate) mod lock_times;
pub(crate) mod page_cache;
mod prefetch;
pub(crate) mod prewrite;
pub mod range;
pub mod read;
mod records;
pub(crate) mod roll;
pub mod tail;
pub mod whole;
