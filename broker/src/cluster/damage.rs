//! Tracks current and recently repaired damage in the store and describes it for [`crate::server::metrics::warnings`].

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use daemon::files::{self, Mode};
use parking_lot::Mutex;
use protocol::names::METADATA_TOPIC;
use protocol::reasons::{LogDamage, UnreadableRange, Warning};
use store::disk::Disk;
use store::disk::real::RealDisk;
use store::{Store, Unreadable};
use tracing::{error, info};

use crate::base::clock::blocking;
use crate::base::journal::{self, Damage};
use crate::base::settings::config::Config;
use crate::catalog::state::Catalog;
use crate::log::replica::Replica;
use crate::log::role::Role;

const TABLES: [&str; 7] =
    ["topics", "groups", "offsets", "offsets-taken", "subscriptions", "request-modes", "users"];
/// An empty file next to the tables. It shows that a slave has joined this broker as its fixed master.
const SLAVE_JOINED_FILE: &str = "slave-joined";
/// How long the warning about a completed repair lasts.
const REPAIR_WARNING_DURATION: Duration = Duration::from_secs(3600);
/// Grace period before missing segments are reported. Replicas delete an expired segment up to one retention check
/// apart.
const INCOMPLETE_AFTER: Duration = Duration::from_secs(15);
/// Maximum ranges of unreadable messages listed in the warning.
const MAX_LISTED: usize = 8;
/// Maximum ranges of unreadable messages listed in the broker's log output.
const MAX_LOGGED: usize = 1000;

/// Damage and repair state of this broker's store.
pub struct Repairs {
    /// Whether other replicas may have a copy.
    pub(super) has_replicas: bool,
    directory: PathBuf,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Damaged tables. Each has a `<table>.damaged` file until it is copied from another replica or an administrator
    /// removes the file.
    tables: Vec<String>,
    /// The damaged ranges and the first hole that `log_damaged` describes.
    described: (Vec<Range<u64>>, Option<u64>),
    log_damaged: Option<Warning>,
    repaired: Option<Instant>,
    incomplete_since: Option<Instant>,
}

impl Repairs {
    /// Checks the table files in a directory before they are loaded, and salvages the intact lines of damaged ones.
    /// Exception: a damaged line on the only replica is left for an administrator, so loading fails.
    ///
    /// # Errors
    /// Disk I/O failed.
    pub fn open(config: &Config, store: &Store, directory: &Path) -> io::Result<Repairs> {
        RealDisk.create_dir_all(directory)?;
        // A master logs its changes for a slave, but also for an archive.
        let has_logged_for_slave =
            store.queue(METADATA_TOPIC, 0).is_some() && !config.live.archive.location.is_set();
        let has_replicas = config.live.elected
            || config.live.is_slave()
            || config.live.required_acks() > 1
            || has_logged_for_slave
            || directory.join(SLAVE_JOINED_FILE).exists();
        let repairs = Repairs { has_replicas, directory: directory.to_owned(), state: Mutex::default() };

        // Every release creates this file before its first message. If it is missing, the other tables may have been
        // lost with it, including their recorded lengths.
        let lacks_topics = !directory.join("topics.jsonl").exists() && !store.is_empty_log();
        for table in TABLES {
            let path = directory.join(table).with_extension("jsonl");
            let is_lost = lacks_topics && !path.exists() && (has_replicas || table == "topics");
            match journal::check(&path)? {
                None if !is_lost => continue,
                Some(Damage::Lines) if !has_replicas => continue,
                _ => error!(path = %path.display(), "the file of a table is damaged, incomplete or missing"),
            }

            store.mark_unclean()?;
            journal::salvage(&path, &repairs.damaged_path(table))?;
        }

        repairs.refresh_damaged_tables();
        Ok(repairs)
    }

    /// Records for later starts that a slave may have a copy. Durable on return.
    ///
    /// # Errors
    /// Disk I/O failed. The slave must not replicate yet.
    pub fn on_slave_joined(&self) -> io::Result<()> {
        // Two slaves must not write the file at once.
        let _state = self.state.lock();
        let path = self.directory.join(SLAVE_JOINED_FILE);
        if path.exists() { Ok(()) } else { files::replace(&path, b"", Mode::Public) }
    }

    /// Returns the tables that may lack entries.
    pub fn damaged_tables(&self) -> Vec<String> {
        self.state.lock().tables.clone()
    }

    /// Returns whether a table may lack entries that another replica has.
    pub fn awaits_copy_of(&self, table: &str) -> bool {
        self.has_replicas && self.state.lock().tables.iter().any(|damaged| damaged == table)
    }

    /// Marks the damaged tables as restored from another replica. Durable on return.
    ///
    /// # Errors
    /// Disk I/O failed.
    pub fn on_tables_copied(&self, catalog: &Catalog) -> io::Result<()> {
        let tables = self.damaged_tables();
        if !tables.is_empty() {
            catalog.persist_offsets()?;
            tables
                .iter()
                .filter(|table| self.damaged_path(table).exists())
                .try_for_each(|table| RealDisk.remove(&self.damaged_path(table)))?;

            info!(?tables, "damaged tables were copied from another replica");
            self.refresh_damaged_tables();
            self.on_repaired(Instant::now());
        }
        Ok(())
    }

    /// Returns the warnings that need no disk I/O.
    pub fn cached_warnings(&self) -> Vec<Warning> {
        let state = self.state.lock();
        let tables = state.tables.iter().map(|table| Warning::TableDamaged {
            table: table.clone(),
            file: self.damaged_path(table).display().to_string(),
        });
        let repaired =
            state.repaired.filter(|at| at.elapsed() < REPAIR_WARNING_DURATION).map(|_| Warning::LogRepaired);

        state.log_damaged.clone().into_iter().chain(tables).chain(repaired).collect()
    }

    /// Returns the warnings that change slowly. Blocks on disk I/O.
    pub fn slow_warnings(&self, replica: &Replica) -> Vec<Warning> {
        self.refresh_damaged_tables();
        let lost = replica
            .store
            .lost_copies()
            .last()
            .map(|path| Warning::PossibleLoss { file: path.display().to_string() });

        // With a fixed master, each member applies its own retention, so their logs may begin at different offsets.
        let lacks = replica.failover.is_some()
            && matches!(replica.role.current(), Role::Slave(_))
            && replica.lacks_needed_segments();
        let since = &mut self.state.lock().incomplete_since;
        *since = lacks.then(|| since.unwrap_or_else(Instant::now));
        let incomplete =
            since.filter(|since| since.elapsed() >= INCOMPLETE_AFTER).map(|_| Warning::LogIncomplete);

        lost.into_iter().chain(incomplete).collect()
    }

    pub(super) fn on_repaired(&self, now: Instant) {
        self.state.lock().repaired = Some(now);
    }

    /// Updates and logs the description of log damage that could not be repaired.
    pub(super) fn refresh_log_damage(&self, store: &Store) {
        let found = (store.damaged_without_copy(), store.first_hole());
        if self.state.lock().described == found {
            return;
        }

        let warning = (!found.0.is_empty() || found.1.is_some()).then(|| {
            let unreadable = blocking(|| store.unreadable(MAX_LOGGED));
            let warning = Warning::LogDamaged(LogDamage {
                is_repaired: found.0.is_empty(),
                unreadable: unreadable.iter().take(MAX_LISTED).map(describe).collect(),
                has_more: unreadable.len() > MAX_LISTED,
                has_hole: found.1.is_some(),
            });
            error!("{warning}");
            unreadable
                .iter()
                .skip(MAX_LISTED)
                .for_each(|run| error!("LogDamaged: also unreadable: {}", describe(run)));
            warning
        });

        let mut state = self.state.lock();
        state.described = found;
        state.log_damaged = warning;
    }

    fn refresh_damaged_tables(&self) {
        let tables =
            TABLES.into_iter().filter(|table| self.damaged_path(table).exists()).map(str::to_owned).collect();
        self.state.lock().tables = tables;
    }

    fn damaged_path(&self, table: &str) -> PathBuf {
        self.directory.join(table).with_extension("damaged")
    }
}

fn describe(run: &Unreadable) -> UnreadableRange {
    UnreadableRange {
        topic: run.topic.to_string(),
        queue: run.queue,
        first_offset: run.offsets.start,
        last_offset: run.offsets.end - 1,
    }
}
