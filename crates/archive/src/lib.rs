//! The archive: a copy of each broker group's commit log in object storage. Backups, long retention and standby sites
//! all use it. The store, the tables and the settings of a broker are outside this crate, behind the traits in [`host`].
//!
//! | Object, below `<URL>/<broker name>/` | Content | Module |
//! |---|---|---|
//! | `journal/<seq>` | which objects count, and who may write | [`entry`], [`journal`] |
//! | `checkpoints/<seq>` | the result of the journal up to that entry | [`state`] |
//! | `chunks/<id>` | a range of the log, as it is | [`chunk`] |
//! | `packs/<id>/` | a range of the log, sorted by queue | [`pack`] |
//! | `snapshots/<id>` | the tables at a position of the log | [`snapshot`] |
//! | `stranded/<offset>-<nonce>` | records that a displaced site had not archived | [`stranded`] |
//! | `resent/<offset>-<nonce>[-<nonce>]` | which of those need not be sent any more | [`stranded::receipts`] |
//!
//! `<URL>/_groups/<broker name>` marks each broker group. Objects are created once and never changed.
//!
//! - Storage: [`location`] opens the [`bucket`] of a URL; [`codec`] compresses, encrypts and signs; [`group`] combines them
//! - Decisions, without I/O: [`claim`] (who is the primary), [`target`] (what a restore needs), [`collect`] (what is
//!   deleted)
//! - A master runs the [`writer`] and its [`maintenance`]; other brokers run the [`follower`]. Both use [`compare`] and
//!   [`reader`]
//! - Across broker groups: a [`census`] reads all journals, and [`membership`] says which broker groups a time had
//! - [`roles`] connects them: it runs from the start of a broker until its demotion
//! - [`sites`] has the checks before a cluster begins an archive, takes it over or hands it over
//! - Damage: an [`inventory`] and the [`keys`] give [`findings`], and the [`assessment`] says what can still be restored
//! - For administrators: [`survey`], [`verify`] and [`removal`]
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod assessment;
pub mod bucket;
mod buffers;
pub mod census;
pub mod chunk;
pub mod claim;
pub mod codec;
pub mod collect;
pub mod compare;
mod content;
pub mod entry;
mod error;
pub mod findings;
pub mod follower;
pub mod group;
pub mod history;
pub mod host;
pub mod inventory;
pub mod journal;
pub mod keys;
pub mod location;
pub mod maintenance;
pub mod membership;
mod offload;
pub mod pack;
pub mod reader;
pub mod removal;
pub mod roles;
mod salvage;
pub mod sites;
pub mod snapshot;
pub mod state;
pub mod stranded;
pub mod survey;
pub mod target;
pub mod verify;
pub mod writer;

pub use error::{Error, Result};
pub use group::{Archive, Group};
pub use journal::Journal;
pub use location::Location;
pub use state::State;

/// The format that this version writes, and the latest that it reads.
pub const FORMAT: u8 = 1;
