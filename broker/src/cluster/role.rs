//! Changes of the broker's role in its group. The current role is in [`crate::log::role`].
//!
//! - [`transition`]: role changes, and the tasks that each role runs
//! - [`slave`]: finding, joining and replicating from the master; [`joins`], `admission`: which slaves a master accepts
//! - [`longer_log`]: a fixed master copies what its slaves have and it has lost
//! - [`reconcile`]: makes the tables agree with the log before a master's first append
//! - [`controller_mode`]: roles assigned by controllers

mod admission;
pub mod controller_mode;
pub mod joins;
pub mod longer_log;
pub mod reconcile;
pub mod slave;
pub mod transition;

use std::ops::Deref;
use std::sync::Arc;

use self::slave::SlaveContext;
use super::archive::ArchiveContext;
use super::damage::Repairs;
use super::identity::Identity;
use crate::messaging::subsystems::Subsystems;

/// All that a change of role may use. Dereferences to the subsystems.
pub struct RoleContext {
    pub(crate) subsystems: Subsystems,
    pub(crate) identity: Arc<Identity>,
    pub(crate) repairs: Arc<Repairs>,
    pub(crate) slave_context: Arc<SlaveContext>,
    pub(crate) archive_context: Arc<ArchiveContext>,
}

impl Deref for RoleContext {
    type Target = Subsystems;

    fn deref(&self) -> &Subsystems {
        &self.subsystems
    }
}
