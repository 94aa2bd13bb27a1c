//! The commit log: an append-only sequence of records, stored in segment files.

pub(crate) mod blocks;
pub(crate) mod cache;
pub(crate) mod error;
pub(crate) mod find;
pub(crate) mod flush;
pub mod follow;
pub(crate) mod page_cache;
pub(crate) mod prewrite;
pub mod range;
pub mod read;
pub(crate) mod roll;
pub mod tail;
pub mod whole;
