//! The broker's side of the archive. Formats, decisions and the loop of each role are in the crate [`archive`]. What
//! appends and reads need is in [`crate::log::archive`] and [`crate::messaging::reads::cold`].
//!
//! - [`work`], `restores`: the state of the tasks; [`status`], `metrics`: what is reported
//! - `host`: the broker as [`archive::roles`] sees it; `ended_claims`: tells the other replicas of a demotion
//! - Before the broker serves: [`standby`] follows an archive, through [`replica`]
//! - While it serves: `serving` watches the journal in every role. On a master, `master` runs the writer, and `handover`
//!   stops its writes
//! - `tables`: copies and installs snapshots; `needed`: what a new replica must keep
//! - `unsent`: looks for stranded messages, on a master; `topic`: restores one topic into the running broker
//!
//! All requests to the storage run on the archive's own threads, so they never delay a client.

mod ended_claims;
pub(crate) mod handover;
mod host;
pub(crate) mod master;
pub(crate) mod metrics;
mod needed;
pub mod replica;
mod restores;
pub(crate) mod serving;
pub mod standby;
pub mod status;
pub(crate) mod tables;
pub(crate) mod topic;
pub(crate) mod unsent;
pub mod work;

use std::ops::Deref;

use self::work::ArchiveWork;
use crate::messaging::subsystems::Subsystems;

/// All that the archive's tasks may use. Dereferences to the subsystems.
pub struct ArchiveContext {
    pub(crate) subsystems: Subsystems,
    pub(crate) archive_work: ArchiveWork,
}

impl Deref for ArchiveContext {
    type Target = Subsystems;

    fn deref(&self) -> &Subsystems {
        &self.subsystems
    }
}
