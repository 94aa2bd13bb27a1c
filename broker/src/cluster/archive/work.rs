//! The state of the archive's tasks. Appends and reads do not need it, so it belongs to their context, while
//! [`crate::log::archive::ArchiveState`] belongs to the replica.

use std::sync::OnceLock;

use archive::roles::Work;

use super::restores::Restores;
use super::unsent::Unsent;
use crate::log::peers::Peers;

/// What the archive's tasks share with each other and with admin requests.
#[derive(Default)]
pub struct ArchiveWork {
    pub(super) restores: Restores,
    pub(super) unsent: Unsent,
    pub(super) roles: Work,
    pub(super) name_servers: OnceLock<Peers>,
}
