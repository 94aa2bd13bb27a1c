//! The table of subscription groups, which holds each consumer group's permissions and retry settings.

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::path::Path;
use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use protocol::bodies::data_version::DataVersion;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::names;

use crate::base::journal::{Journal, LoadError};
use crate::catalog::tables::usage::{Size, Usage};

/// Persistent table of subscription groups.
pub struct Groups {
    table: RwLock<HashMap<String, Arc<SubscriptionGroupConfig>>>,
    version: Mutex<DataVersion>,
    journal: Mutex<Journal>,
    pub(crate) usage: Usage,
}

impl Groups {
    /// Loads the table from a directory and adds the system groups.
    pub fn load(dir: &Path, now_ms: i64) -> Result<Groups, LoadError> {
        let (journal, stored) = Journal::open::<SubscriptionGroupConfig>(&dir.join("groups.jsonl"))?;
        let mut table: HashMap<_, _> = stored.into_iter().map(|(k, v)| (k, Arc::new(v))).collect();
        for name in names::SYSTEM_GROUPS {
            table.entry(name.to_owned()).or_insert_with(|| Arc::new(new_group(name)));
        }

        let version = DataVersion { counter: 0, state_version: 0, timestamp: now_ms };
        Ok(Groups {
            usage: Usage::new(table.values().map(|group| Size::of_group(group))),
            table: RwLock::new(table),
            version: Mutex::new(version),
            journal: Mutex::new(journal),
        })
    }

    /// Returns a group.
    pub fn get(&self, group: &str) -> Option<Arc<SubscriptionGroupConfig>> {
        self.table.read().get(group).cloned()
    }

    /// Creates or updates a group and returns whether it changed. Durable on return.
    pub fn put(&self, group: SubscriptionGroupConfig, now_ms: i64) -> io::Result<bool> {
        let mut journal = self.journal.lock();
        if self.get(&group.group_name).is_some_and(|old| *old == group) {
            return Ok(false);
        }
        self.insert(&mut journal, group, now_ms).map(|_| true)
    }

    /// Creates or updates several groups in one write. Durable on return. On error, none is changed.
    pub fn put_all(&self, groups: Vec<SubscriptionGroupConfig>, now_ms: i64) -> io::Result<()> {
        if groups.is_empty() {
            return Ok(());
        }

        let mut journal = self.journal.lock();
        journal.append(groups.iter().map(|group| (group.group_name.as_str(), Some(group))))?;
        self.extend(groups.into_iter().map(Arc::new));
        self.changed(&mut journal, now_ms);
        Ok(())
    }

    /// Stores, in one write, the groups that differ from the current ones, and returns them. For duplicate names, the
    /// last counts.
    pub fn put_changed<'a>(
        &self,
        groups: impl Iterator<Item = &'a SubscriptionGroupConfig>,
        now_ms: i64,
    ) -> io::Result<Vec<SubscriptionGroupConfig>> {
        let last: BTreeMap<_, _> = groups.map(|group| (&group.group_name, group)).collect();
        let differs =
            |group: &&SubscriptionGroupConfig| self.get(&group.group_name).is_none_or(|old| *old != **group);
        let changed: Vec<_> = last.into_values().filter(differs).cloned().collect();
        self.put_all(changed.clone(), now_ms).map(|()| changed)
    }

    fn insert(
        &self,
        journal: &mut Journal,
        group: SubscriptionGroupConfig,
        now_ms: i64,
    ) -> io::Result<Arc<SubscriptionGroupConfig>> {
        journal.append([(group.group_name.as_str(), Some(&group))].into_iter())?;
        let group = Arc::new(group);
        self.extend([group.clone()]);
        self.changed(journal, now_ms);
        Ok(group)
    }

    /// Returns a group, creating it with the defaults if necessary, and whether it was created.
    pub fn get_or_create(
        &self,
        group: &str,
        now_ms: i64,
    ) -> io::Result<(Arc<SubscriptionGroupConfig>, bool)> {
        let mut journal = self.journal.lock();
        match self.get(group) {
            Some(existing) => Ok((existing, false)),
            None => self.insert(&mut journal, new_group(group), now_ms).map(|created| (created, true)),
        }
    }

    /// Removes a group. Durable on return.
    pub fn remove(&self, group: &str, now_ms: i64) -> io::Result<bool> {
        let mut journal = self.journal.lock();
        let Some(old) = self.get(group) else { return Ok(false) };

        journal.append::<SubscriptionGroupConfig>([(group, None)].into_iter())?;
        self.table.write().remove(group);
        self.usage.replace(group, Size::of_group(&old), Size::default());
        self.changed(&mut journal, now_ms);
        Ok(true)
    }

    /// Sets the data version to the master's after a table sync.
    pub fn set_version(&self, version: DataVersion) {
        *self.version.lock() = version;
    }

    fn extend(&self, groups: impl IntoIterator<Item = Arc<SubscriptionGroupConfig>>) {
        let mut table = self.table.write();
        for group in groups {
            let old = table.insert(group.group_name.clone(), group.clone());
            self.usage.replace(
                &group.group_name,
                old.as_deref().map(Size::of_group).unwrap_or_default(),
                Size::of_group(&group),
            );
        }
    }

    fn changed(&self, journal: &mut Journal, now_ms: i64) {
        let mut version = self.version.lock();
        *version = version.next(0, now_ms);
        drop(version);

        if journal.is_stale(self.len())
            && let Err(e) = journal.rewrite(&self.all().0)
        {
            tracing::warn!("rewrite of the group table: {e}");
        }
    }

    /// Returns the number of groups.
    pub fn len(&self) -> usize {
        self.table.read().len()
    }

    /// Returns whether there are no groups.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns all groups and the version they have.
    pub fn all(&self) -> (BTreeMap<String, SubscriptionGroupConfig>, DataVersion) {
        let (groups, version) = self.snapshot();
        (groups.iter().map(|group| (group.group_name.clone(), (**group).clone())).collect(), version)
    }

    /// Returns all groups in name order, without copying them, and the version they have.
    pub fn snapshot(&self) -> (Vec<Arc<SubscriptionGroupConfig>>, DataVersion) {
        let version = *self.version.lock();
        let mut groups: Vec<_> = self.table.read().values().cloned().collect();
        groups.sort_unstable_by(|a, b| a.group_name.cmp(&b.group_name));
        (groups, version)
    }
}

/// Returns a group configuration with Java's defaults.
pub fn new_group(name: &str) -> SubscriptionGroupConfig {
    SubscriptionGroupConfig { group_name: name.to_owned(), ..SubscriptionGroupConfig::default() }
}

/// Validates a group name. The error is the remark for the client.
pub fn check_name(name: &str) -> Result<(), String> {
    if name.trim().is_empty() {
        return Err("the specified group is blank".to_owned());
    }
    if let Some(c) = names::illegal_character(name) {
        return Err(format!(
            "the specified group[{name}] contains illegal characters, allowing only ^[%|a-zA-Z0-9_-]+$ (found {c:?})"
        ));
    }
    if name.len() > names::MAX_GROUP {
        return Err(format!("the specified group is longer than group max length {}", names::MAX_GROUP));
    }
    // Its offsets delete dead letters, which a consumer's permissions do not allow.
    if name == names::DEAD_LETTER_KEEPER {
        return Err(format!("the specified group[{name}] is reserved for brokers; choose another name"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_survive_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let groups = Groups::load(dir.path(), 1).unwrap();
        groups.put(SubscriptionGroupConfig { retry_max_times: 3, ..new_group("G") }, 2).unwrap();
        groups.get_or_create("H", 3).unwrap();
        assert!(groups.remove("H", 4).unwrap());
        groups.put_all(vec![new_group("I"), new_group("J")], 5).unwrap();
        drop(groups);
        let groups = Groups::load(dir.path(), 5).unwrap();
        assert_eq!(groups.get("G").unwrap().retry_max_times, 3);
        assert!(groups.get("H").is_none() && groups.get("J").is_some());
        assert!(groups.get("TOOLS_CONSUMER").is_some());
    }
}
