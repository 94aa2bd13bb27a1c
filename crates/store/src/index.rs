//! Queue and key indexes, derived from the commit log. They are built in memory on append, sealed into one file per
//! segment for all queues, and rebuilt by a scan if that file is missing.
//!
//! | kind | file | layout |
//! |---|---|---|
//! | sealed index | `index/<base>.idx` | [`sealed`] |
//! | checked entries | `checksums/<base>.idx` | `checked.rs` |
//! | dropped topics | `dropped.json` | `dropped.rs` |

mod active;
mod checked;
pub mod checksum;
pub mod keys;
mod parts;
pub mod queue;
pub(crate) mod record;
pub mod sealed;
pub(crate) mod search;
pub mod table;
pub(crate) mod visibility;
