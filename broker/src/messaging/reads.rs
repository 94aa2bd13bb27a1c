//! The read path for consumers.
//!
//! - [`queue_reader`]: the records of a queue, wherever they are; [`selector`]: message filters; [`pull`]: a validated pull
//! - [`reserved`]: the messages that only another member of the group selects; [`moved_keys`]: those that wait
//!   for the older messages of their keys
//! - [`cold`]: reads from the archive; [`archive_retention`]: how long it keeps each topic; [`carried`]: dead letters
//!   whose segment is deleted
//! - `suggest`: the member to pull from next; `redirects`: pulls redirected to the master; `recreated`: pulls from a
//!   recreated topic
//! - `in_memory`: the part of the log assumed to be cached
//! - [`by_tag`]: admin queries by tag; `by_offset`: by physical offset
//! - `checks`: validation shared by pulls and pops; `retry_owner`: the group that owns a record in a retry topic

pub mod archive_retention;
pub(crate) mod by_offset;
pub mod by_tag;
pub mod carried;
pub(crate) mod checks;
pub mod cold;
pub(crate) mod in_memory;
pub mod moved_keys;
pub mod pull;
pub mod queue_reader;
pub(crate) mod recreated;
pub(crate) mod redirects;
pub mod reserved;
pub(crate) mod retry_owner;
pub mod selector;
pub(crate) mod suggest;
