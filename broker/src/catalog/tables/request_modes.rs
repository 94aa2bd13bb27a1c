//! Request mode (pull or POP) per group and topic, for consumers that let the broker assign queues. As in Java, a mode
//! outlives its topic and its group.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use parking_lot::{Mutex, RwLock};
use protocol::bodies::assignment::{MessageRequestModes, SetMessageRequestMode};

use crate::base::budget;
use crate::base::error::ResponseError;
use crate::base::journal::{Journal, LoadError};
use crate::base::offsets::key;
use crate::catalog::tables::usage::{Size, Usage};

/// Maximum number of request modes, chosen so that all modes fit one response, even with the longest names.
const MAX_MODES: usize = 16_000;

/// The modes that were set, under `topic@group`.
pub struct RequestModes {
    table: RwLock<BTreeMap<String, SetMessageRequestMode>>,
    journal: Mutex<Journal>,
    usage: Usage,
}

impl RequestModes {
    /// Loads the table from a directory.
    pub fn load(dir: &Path) -> Result<RequestModes, LoadError> {
        let (journal, table) = Journal::open(&dir.join("request-modes.jsonl"))?;
        Ok(RequestModes { table: RwLock::new(table), journal: Mutex::new(journal), usage: Usage::default() })
    }

    /// Returns the mode set for a topic and group.
    pub fn get(&self, topic: &str, group: &str) -> Option<SetMessageRequestMode> {
        self.table.read().get(&key(topic, group)).cloned()
    }

    /// Returns all modes, by topic and group.
    pub fn all(&self) -> MessageRequestModes {
        let mut all = MessageRequestModes::default();
        for mode in self.table.read().values() {
            let groups = all.message_request_mode_map.entry(mode.topic.clone()).or_default();
            groups.insert(mode.consumer_group.clone(), mode.clone());
        }
        all
    }

    /// Rejects a new mode if the table, or the tenant's share of it, is full.
    pub fn check_capacity(&self, mode: &SetMessageRequestMode) -> Result<(), ResponseError> {
        let is_new = self.get(&mode.topic, &mode.consumer_group).is_none();
        let used = self.table.read().len();
        let held = || Some(self.usage.held()?.entries);
        remoting::shares::decide(MAX_MODES, used, held, is_new.into()).map_err(|exceeded| {
            let reason = budget::explain(exceeded);
            ResponseError::failed(format!(
                "at most {MAX_MODES} request modes are allowed{reason}; set defaultMessageRequestMode instead"
            ))
        })
    }

    /// Stores a mode. Durable on return.
    pub fn put(&self, mode: SetMessageRequestMode) -> io::Result<()> {
        let mut journal = self.journal.lock();
        let key = key(&mode.topic, &mode.consumer_group);
        if self.table.read().get(&key) != Some(&mode) {
            journal.append([(key.as_str(), Some(&mode))].into_iter())?;
            if self.table.write().insert(key.clone(), mode).is_none() {
                self.usage.replace(&key, Size::default(), Size { entries: 1, ..Size::default() });
            }

            if journal.is_stale(self.table.read().len())
                && let Err(e) = journal.rewrite(&self.table.read())
            {
                tracing::warn!("rewrite of the table of request modes: {e}");
            }
        }
        Ok(())
    }

    /// Replaces the table with the master's. Durable on return.
    pub fn replace(&self, all: MessageRequestModes) -> io::Result<()> {
        let modes = all.message_request_mode_map.into_values().flat_map(BTreeMap::into_values);
        let table = modes.map(|mode| (key(&mode.topic, &mode.consumer_group), mode)).collect();

        let mut journal = self.journal.lock();
        if *self.table.read() != table {
            journal.rewrite(&table)?;
            *self.table.write() = table;
        }
        Ok(())
    }
}
