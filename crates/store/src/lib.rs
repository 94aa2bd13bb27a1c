//! Messages on disk: bytes, offsets, queues. Nothing here knows sockets or what a topic means.
//!
//! - [`disk`]: the only access to files; real, memory (can lose power) and faulty ones
//! - `log`: the commit log: `tail` appends, `follow` appends what a master appended, `roll` goes on in the next
//!   segment, `flush` makes durable; `prewrite` and `page_cache` make new pages cheaper;
//!   `read` and `find` give records back, from the tail `cache` or from `blocks` where they can; `range` gives bytes to replicas, and
//!   `whole` finds the records in them
//! - [`index`]: where the messages of a queue or with a key are; derived from the log, one file per sealed segment
//! - `recover`: opens what is there, `scan`s what no index covers, and cuts the `torn` tail; an `item` is what stands
//!   at a position of the log
//! - `checksums` of blocks; `damage`: what does not match them, and its repair; `holes`: damage that recovery skips; the
//!   `scrub` looks for it; `reindex` recovers an open store; [`set_aside`] keeps what is truncated
//! - `deletion`: topics that go, noted in `dropped`; `cut`: the log's end goes; `start_over`: the whole log goes
//! - for elected masters: `confirmed`, up to where clients may read; `epochs`, who wrote what; `doubt`, whether the end may
//!   be lost; `starts`, where idle queues go on; the last three are `noted` beside the log
//! - `seal`: index files of complete segments; `space`: which segments go, decided in [`retention`] (pure)
//! - [`time`]: store times under a clock that may have been wrong
//! - [`store`]: all of it together: open, bounds, failing, close; `threads` keep it up
//! - [`check`], [`dump`]: offline inspection; [`format`](mod@format): what a later version wrote is not opened
#![cfg_attr(test, allow(clippy::unwrap_used))]
#![warn(missing_docs)]

pub mod check;
mod checksums;
pub mod config;
mod confirmed;
mod crc32c;
mod cut;
mod damage;
mod deletion;
pub mod disk;
mod doubt;
mod dropped;
pub mod dump;
mod epochs;
pub mod format;
mod holes;
pub mod index;
mod item;
mod log;
mod noted;
mod recover;
mod reindex;
pub mod retention;
mod scan;
mod scrub;
mod seal;
mod segment;
pub mod set_aside;
mod space;
mod start_over;
mod starts;
pub mod store;
mod threads;
pub mod time;
mod torn;

pub use config::StoreConfig;
pub use cut::CutError;
pub use damage::Unreadable;
pub use epochs::{Epoch, EpochError, Epochs};
pub use index::queue::{Entry, Queue};
pub use log::follow::AppendLogError;
pub use log::range::LogRead;
pub use log::read::ReadError;
pub use log::tail::{AppendError, Batch, Stored, Term};
pub use log::whole::{NoRecord, Whole, whole_records};
pub use scrub::Scrub;
pub use starts::Starts;
pub use store::{OpenError, Store};
