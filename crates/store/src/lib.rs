//! Message store: the commit log and its indexes on disk. Networking and topic semantics are outside this crate.
//!
//! - [`store`]: opens, closes and ties together the parts below; `threads` runs the background work
//! - [`disk`]: all file access, with real, in-memory and fault-injecting implementations
//! - `log`: the commit log: appends, segment rolling, flushes, reads, caches and replication
//! - [`index`]: queue and key indexes, derived from the log; `seal` writes one index file per complete segment
//! - Recovery: `recover` opens a store, `scan` and `item` parse unindexed data, `torn` removes a torn write, `holes`
//!   skips damage, and `reindex` recovers an open store
//! - Integrity: `checksums` covers blocks, `scrub` verifies them, `damage` repairs them, and [`set_aside`] saves
//!   truncated data; [`index::checksum`] covers single records
//! - Deletion: `deletion` and `dropped` (topics), `truncate` (the log's end), `reset` (the whole log), `space` and
//!   [`retention`] (old segments)
//! - Controller mode: `confirmed` (confirm offset), and `epochs`, `unclean_shutdown` and `starts` (offsets of idle
//!   queues), which persist through `meta_file`
//! - A full disk: `room` measures it, `limits` decides which writes stop, `reserve` keeps space for the last ones, and
//!   `segment_size` fits segments to the disk
//! - `usage`, `topic_sizes`: how fast the disk fills, and which topics take the space
//! - `invariants`: assertions on the log's offsets and segments
//! - [`heap`]: returns a thread's unused memory to the kernel
//! - [`time`]: store timestamps that tolerate a wrong clock
//! - [`check`], [`dump`]: offline inspection; [`format`](mod@format): rejects stores written in a newer format
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod check;
mod checksums;
pub mod config;
mod confirmed;
mod crc32c;
mod damage;
mod deletion;
pub mod disk;
mod dropped;
pub mod dump;
mod epochs;
pub mod format;
pub mod heap;
mod holes;
pub mod index;
mod invariants;
mod item;
mod limits;
mod log;
mod meta_file;
mod recover;
mod reindex;
mod reserve;
mod reset;
pub mod retention;
mod room;
mod scan;
mod scrub;
mod seal;
mod segment;
mod segment_size;
pub mod set_aside;
mod space;
mod starts;
pub mod store;
mod threads;
pub mod time;
mod topic_sizes;
mod torn;
mod truncate;
mod unclean_shutdown;
mod usage;

pub use config::StoreConfig;
pub use damage::Unreadable;
pub use epochs::{Epoch, EpochError, Epochs};
pub use index::queue::{Entry, Queue};
pub use limits::Purpose;
pub use log::error::ReadError;
pub use log::find::{FoundRecords, KeySearch};
pub use log::follow::AppendLogError;
pub use log::lock_times::TailLockTimes;
pub use log::range::LogRead;
pub use log::tail::{AppendError, Batch, RoleGeneration, Stored};
pub use log::whole::{InvalidRecord, WholePrefix, whole_records};
pub use scrub::Scrub;
pub use segment_size::STANDARD_SEGMENT_BYTES;
pub use starts::QueueStarts;
pub use store::{OpenError, Store};
pub use truncate::TruncateError;
