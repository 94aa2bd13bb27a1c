//! The state of the archive's tasks. Appends and reads do not need it, so it belongs to the broker, while
//! [`super::ArchiveState`] belongs to the replica.

use parking_lot::Mutex;

use super::activity::Activity;
use super::journal::JournalCache;
use super::restores::Restores;

/// What the archive's tasks share with each other and with admin requests.
#[derive(Default)]
pub struct ArchiveWork {
    pub(super) restores: Restores,
    pub(super) journal: JournalCache,
    pub(super) activity: Mutex<Activity>,
}
