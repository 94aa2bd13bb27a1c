//! Request mode (pull or POP) per group and topic, for consumers that let the broker assign queues:
//! SET_MESSAGE_REQUEST_MODE (401), GET_ALL_MESSAGE_REQUEST_MODE (402) and their table. As in Java, a mode outlives its
//! topic and its group.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use parking_lot::{Mutex, RwLock};
use protocol::bodies::assignment::{MessageRequestModes, SetMessageRequestMode};
use protocol::names::RETRY_PREFIX;

use crate::clock::blocking;
use crate::connection::error::ResponseError;
use crate::metadata::Change;
use crate::tables::catalog::Catalog;
use crate::tables::offsets::key;
use crate::tables::persist::{Journal, LoadError};
use crate::tables::usage::{Size, Usage};
use crate::tables::{budget, groups, topics};

/// Maximum number of request modes, chosen so that all modes fit one response, even with the longest names.
const MAX_MODES: usize = 16_000;

/// Sets a mode and replicates it to slaves. Durable on return.
pub fn set(
    catalog: &Catalog,
    modes: &RequestModes,
    mode: SetMessageRequestMode,
) -> Result<(), ResponseError> {
    if mode.topic.starts_with(RETRY_PREFIX) {
        return Err(ResponseError::no_permission("retry topic is not allowed to set mode"));
    }
    // The topic and the group need not exist here: consumers query any broker, so tools configure all of them.
    let named = topics::check_name(&mode.topic).and_then(|()| groups::check_name(&mode.consumer_group));
    named.map_err(ResponseError::invalid)?;

    let is_new = modes.get(&mode.topic, &mode.consumer_group).is_none();
    let used = modes.table.read().len();
    let held = || Some(modes.usage.held()?.entries);
    remoting::shares::decide(MAX_MODES, used, held, is_new.into()).map_err(|exceeded| {
        let reason = budget::explain(exceeded);
        ResponseError::failed(format!(
            "at most {MAX_MODES} request modes are allowed{reason}; set defaultMessageRequestMode instead"
        ))
    })?;

    let apply = |changes: &mut Vec<Change>| {
        modes.put(mode.clone())?;
        changes.push(Change::PutRequestMode(mode));
        Ok(())
    };
    blocking(|| catalog.metadata.change(catalog, apply)).map_err(ResponseError::failed)
}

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
