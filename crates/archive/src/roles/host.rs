//! What the roles need from the process of a broker. Methods that are not async may block on disk I/O.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};

use super::activity::Activity;
use super::cache::JournalCache;
use super::demotion::Cause;
use crate::claim::{Identity, Record};
use crate::entry::{Roster, Term};
use crate::host::Replica;
use crate::{Archive, Group, Journal, Location, Result, State};

/// The current settings of a broker.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Settings {
    /// The name of the broker group.
    pub name: String,
    pub is_first_replica: bool,
    pub location: Location,
    /// The archive to copy a new broker group from.
    pub source: Location,
    /// Whether that copy may begin after damage or a gap in the source.
    pub allows_missing_messages: bool,
    /// As configured. Decisions take [`Host::identity`].
    pub identity: Identity,
    pub interval: Duration,
    pub max_lag: Option<Duration>,
    /// The token of the claim under which stranded messages may be moved to the archive.
    pub rejoin: String,
    /// The token of the claim that a switchover gives up without checking for a standby.
    pub handover: String,
    /// The broker groups of the cluster, if the settings name them.
    pub roster: Option<Arc<Roster>>,
    /// How long the broker keeps its log on disk.
    pub reserved_ms: i64,
}

/// What a store remembers across restarts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Saved {
    #[serde(flatten)]
    pub record: Record,
    pub copy: CopyProgress,
    /// Where the log ended after a restore that may have lost messages. If this broker becomes the master with that end,
    /// running consumers may be ahead of it.
    pub restored_end: Option<u64>,
}

/// How far the store has been copied from [`Settings::source`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum CopyProgress {
    #[default]
    None,
    Running,
    Done,
}

/// What a broker knows about the archive of its broker group.
#[derive(Clone)]
pub enum View {
    /// No archive is configured.
    Off,
    /// The journal has not been read yet, or is another cluster's. The archive may hold any older message.
    Unknown,
    /// The journal as it was last read or written.
    Known { group: Group, state: Arc<State> },
}

/// What the roles keep in memory for as long as the process runs.
#[derive(Default)]
pub struct Work {
    pub(super) journal: JournalCache,
    /// A demotion that has begun. The next role completes it, if a role change interrupts it.
    pub(super) demotion: Mutex<Option<Cause>>,
    activity: Mutex<Activity>,
}

impl Work {
    /// Returns the journal as it was last read.
    pub fn journal(&self) -> Option<Journal> {
        self.journal.get()
    }
}

/// The process of a broker.
pub trait Host: Replica {
    /// Time between retries, and between checks that need no request to the storage.
    const TICK: Duration = Duration::from_secs(1);

    /// Returns the current settings.
    fn settings(&self) -> Settings;

    /// Returns the state of the roles.
    fn work(&self) -> &Work;

    /// Prepares the access to an archive. Makes no request.
    fn open(&self, location: &Location) -> Result<Archive>;

    /// Returns a new random number.
    fn nonce(&self) -> u64;

    /// Returns the clock of the store times.
    fn now_ms(&self) -> i64;

    /// Resolves when an archive is configured.
    fn until_configured(&self) -> impl Future<Output = ()> + Send;

    /// Returns what the store remembers.
    fn saved(&self) -> Saved;

    /// Changes what the store remembers. Durable on return; on error nothing has changed.
    fn save(&self, edit: impl FnOnce(&mut Saved)) -> io::Result<()>;

    /// Makes the log and the tables durable.
    fn flush(&self) -> io::Result<()>;

    /// Returns the first offset at which the log is known to be damaged.
    fn first_damage(&self) -> Option<u64>;

    /// Returns what was last published.
    fn view(&self) -> View;

    /// Gives consumers and the status a new view.
    fn publish(&self, view: View);

    /// Lets retention delete the log before an offset, and no more.
    fn set_packed_end(&self, end: u64);

    /// Returns the highest epoch that the broker has seen, or `None` if its master is fixed.
    fn promised_epoch(&self) -> Option<u64>;

    /// Returns the epoch of the log's last record.
    fn last_epoch(&self) -> u64;

    /// Gives an empty log the segment size of the archive, unless the settings name another.
    fn adopt_segment_bytes(&self, bytes: u64) -> io::Result<()>;

    /// Prepares a log that came from the archive for joining the master of a term.
    fn adopt_epochs(&self, term: &Term) -> io::Result<()>;

    /// Records that this master was still the writer at an instant.
    fn renew_lease(&self, at: tokio::time::Instant);

    /// Rejects all sends until the process ends.
    fn reject_sends(&self);

    /// Ends the process, so that it starts again.
    fn restart(&self, cause: &Cause);

    /// Returns the token that each name server has from [`Host::announce_ended_claim`], or `None` if it has none. Omits
    /// those that do not respond quickly.
    fn ended_claims(&self) -> impl Future<Output = Vec<Option<String>>> + Send;

    /// Stores the token of a claim in the name servers, for the other replicas. Skips those that do not respond.
    fn announce_ended_claim(&self, token: &str) -> impl Future<Output = ()> + Send;

    /// Called when the log and the tables equal a state of an archive at a time, or at its end.
    fn on_caught_up(&self, _state: &State, _time_ms: Option<i64>) {}

    /// Locks what the status reports.
    fn activity(&self) -> MutexGuard<'_, Activity> {
        self.work().activity.lock()
    }

    /// Returns what determines the broker's relation to its own archive.
    fn identity(&self) -> Identity {
        let Settings { identity, source, .. } = self.settings();
        Identity {
            owner: self.saved().record.owner.unwrap_or(identity.owner),
            // With a source, the time applies to the source.
            restore_ms: identity.restore_ms.filter(|_| !source.is_set()),
            ..identity
        }
    }
}
