//! `controller.redb`, the only file of a controller. All values are JSON. Every write is one transaction and is durable
//! when it returns.
//!
//! | Table | Key | Value |
//! |---|---|---|
//! | `log` | index | an entry |
//! | `meta` | `format` | 1 |
//! | | `node` | the node id |
//! | | `lineage` | the Raft group that the node belongs to |
//! | | `vote`, `purged`, `snapshot` | Raft state |
//! | | `live` | the last live settings |

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use redb::{Database, ReadTransaction, ReadableDatabase, ReadableTable, TableDefinition, WriteTransaction};
use remoting::containment::contain_blocking;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tracing::warn;

use super::{NodeId, damage};

pub(super) const LOG: TableDefinition<u64, &[u8]> = TableDefinition::new("log");
pub(super) const META: TableDefinition<&str, &[u8]> = TableDefinition::new("meta");
const FORMAT: u32 = 1;
const CACHE_BYTES: usize = 2 << 20;

pub(super) type Fallible<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// Identifies the Raft group that a controller belongs to. Two groups with the same identity still differ in their
/// founding node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RaftGroupId {
    pub identity: String,
    pub founder: NodeId,
}

pub struct Disk {
    database: Database,
    file: PathBuf,
    pub(super) node_id: NodeId,
    group_id: OnceLock<RaftGroupId>,
    /// True while a snapshot is being received from the leader and is not stored yet.
    pub(super) awaits_snapshot: watch::Sender<bool>,
}

impl Disk {
    /// Opens or creates the file and locks it against other processes. A damaged file is moved aside.
    pub async fn open(dir: &Path) -> io::Result<Arc<Disk>> {
        let dir = dir.to_owned();
        blocking(move || {
            daemon::files::create_private_dir(&dir)?;
            let file = dir.join("controller.redb");
            let why = match std::panic::catch_unwind(|| contain_blocking(|| Disk::open_file(&file))) {
                Ok(Err(e)) if damage::is_damage(&*e, &file) => e.to_string(),
                Ok(opened) => return opened,
                // redb asserts some properties of its header.
                Err(_) => "redb panicked on it".to_owned(),
            };

            let copy = damage::set_aside(&file)?;
            warn!(
                "the database is damaged and was moved to {}, starting as a new node: {why}",
                copy.display()
            );
            Disk::open_file(&file)
        })
        .await
    }

    fn open_file(file: &Path) -> Fallible<Arc<Disk>> {
        let database =
            Database::builder().set_cache_size(CACHE_BYTES).set_check_integrity_on_open(true).create(file)?;
        let write = database.begin_write()?;
        let format = get_or_put(&write, "format", FORMAT)?;
        if format != FORMAT {
            return Err(format!("it has format {format}, this version reads {FORMAT}").into());
        }

        check_values(&write.open_table(LOG)?)?;
        check_values(&write.open_table(META)?)?;
        let node_id = get_or_put(&write, "node", rand::random::<u64>())?;
        let group_id: Option<RaftGroupId> = get(&write.open_table(META)?, "lineage")?;
        write.commit()?;
        File::open(file.parent().unwrap_or(Path::new(".")))?.sync_all()?;

        let file = file.to_owned();
        let group_id = group_id.map_or_else(OnceLock::new, OnceLock::from);
        Ok(Arc::new(Disk { database, file, node_id, group_id, awaits_snapshot: watch::Sender::new(false) }))
    }

    /// Moves the file aside, so that the controller starts as a new node next time, and returns the new path. Raft must
    /// be stopped first.
    pub(super) async fn set_aside(&self) -> io::Result<PathBuf> {
        let file = self.file.clone();
        blocking(move || Ok(damage::set_aside(&file)?)).await
    }

    pub(super) fn group_id(&self) -> Option<&RaftGroupId> {
        self.group_id.get()
    }

    /// Joins the given Raft group unless the node is already in one, and returns the group that it is in. Cancel safe.
    pub(super) async fn join(self: &Arc<Self>, raft_group: RaftGroupId) -> io::Result<RaftGroupId> {
        if let Some(own) = self.group_id() {
            return Ok(own.clone());
        }
        let own = self.write(move |write| get_or_put(write, "lineage", raft_group)).await?;
        Ok(self.group_id.get_or_init(|| own).clone())
    }

    /// Returns the persisted live settings.
    pub async fn live_text(self: &Arc<Self>) -> io::Result<Option<String>> {
        self.meta("live").await
    }

    /// Persists the live settings. Blocks on disk I/O.
    pub fn save_live_text(&self, text: &str) -> io::Result<()> {
        self.commit(|write| put(write, "live", &text)).map_err(io::Error::other)
    }

    pub(super) async fn meta<T: DeserializeOwned + Send + 'static>(
        self: &Arc<Self>,
        key: &'static str,
    ) -> io::Result<Option<T>> {
        self.read(move |read| get(&read.open_table(META)?, key)).await
    }

    pub(super) async fn read<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&ReadTransaction) -> Fallible<T> + Send + 'static,
    ) -> io::Result<T> {
        let disk = self.clone();
        blocking(move || work(&disk.database.begin_read()?)).await
    }

    pub(super) async fn write<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&WriteTransaction) -> Fallible<T> + Send + 'static,
    ) -> io::Result<T> {
        let disk = self.clone();
        blocking(move || disk.commit(work)).await
    }

    fn commit<T>(&self, work: impl FnOnce(&WriteTransaction) -> Fallible<T>) -> Fallible<T> {
        let write = self.database.begin_write()?;
        let result = work(&write)?;
        write.commit()?;
        Ok(result)
    }
}

pub(super) fn get<T: DeserializeOwned>(
    meta: &impl ReadableTable<&'static str, &'static [u8]>,
    key: &str,
) -> Fallible<Option<T>> {
    Ok(meta.get(key)?.map(|stored| serde_json::from_slice(stored.value())).transpose()?)
}

pub(super) fn put(write: &WriteTransaction, key: &str, value: &impl Serialize) -> Fallible<()> {
    write.open_table(META)?.insert(key, serde_json::to_vec(value)?.as_slice())?;
    Ok(())
}

/// Fails if any value is not valid JSON. Otherwise Raft would fail on it at every start.
fn check_values<K: redb::Key + 'static>(table: &impl ReadableTable<K, &'static [u8]>) -> Fallible<()> {
    for row in table.iter()? {
        serde_json::from_slice::<serde_json::Value>(row?.1.value())?;
    }
    Ok(())
}

fn get_or_put<T: Serialize + DeserializeOwned>(write: &WriteTransaction, key: &str, new: T) -> Fallible<T> {
    let stored = get(&write.open_table(META)?, key)?;
    stored.map_or_else(|| put(write, key, &new).map(|()| new), Ok)
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> Fallible<T> + Send + 'static) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await?.map_err(io::Error::other)
}
