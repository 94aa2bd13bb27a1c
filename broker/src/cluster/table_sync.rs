//! Full sync of the master's tables, for a slave whose log does not keep them current, with requests that Java masters
//! also serve. See "What slaves copy besides the log" in docs/internals/protocol.md.
//!
//! Entries that differ are overwritten. Entries that the master lacks are removed, unless its tables are damaged. With
//! a Gantry master, messages are deleted only for the topic deletions that it reports.

pub(super) mod push_offsets;

use std::collections::BTreeMap;
use std::io;

use access::{StoredUser, StoredUsers};
use client::replica::GantryMaster;
use client::{Client, RequestError, replica, users};
use protocol::bodies::acl;
use protocol::codes::ResponseCode;
use protocol::names::{METADATA_GROUP, METADATA_TOPIC, SYSTEM_GROUPS};

use super::damage::Repairs;
use crate::base::clock::{blocking, now_ms};
use crate::base::offsets;
use crate::catalog::replay;
use crate::catalog::state::Catalog;
use crate::log::role::applied::Table;
use crate::log::role::link::SlaveLink;

/// Maximum fetches of a table that the log keeps changing in the meantime. After that, the sync is skipped and the log
/// alone updates the table.
const MAX_ATTEMPTS: usize = 3;

/// Reason why a table sync failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SyncError {
    /// A request to the master failed or its response was invalid.
    #[error(transparent)]
    Request(#[from] RequestError),
    /// The tables could not be written locally.
    #[error("write the master's tables: {0}")]
    Disk(#[from] io::Error),
}

/// Outcome of syncing one table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SyncOutcome {
    /// The table matches the master's.
    Applied,
    /// Every fetched copy was already stale, so the table was left as the log updated it.
    Stale,
}

/// Treatment of a local entry that the other replica does not have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MissingEntries {
    /// Remove it, because it was deleted there.
    Remove,
    /// Keep it, because the other replica may have lost it or not received it yet.
    Keep,
}

impl MissingEntries {
    pub(super) fn for_master(master: Option<&GantryMaster>) -> MissingEntries {
        if master.is_some_and(|master| master.tables_damaged) {
            MissingEntries::Keep
        } else {
            MissingEntries::Remove
        }
    }
}

/// Syncs all tables to the state at the master's log offset `end` or later. `gantry` is the join response of a Gantry
/// master.
pub(super) async fn sync_all(
    catalog: &Catalog,
    repairs: &Repairs,
    link: &SlaveLink,
    client: &Client,
    gantry: Option<&GantryMaster>,
    end: u64,
) -> Result<(), SyncError> {
    link.applied.set_current(false);
    let absent = MissingEntries::for_master(gantry);
    let synced = [
        sync_topics(catalog, link, client, gantry.map(|master| &master.dropped), absent).await?,
        sync_groups(catalog, link, client, absent).await?,
        sync_offsets(catalog, link, client, absent).await?,
        sync_subscriptions(catalog, link, client, gantry.map(|_| absent)).await?,
        sync_users(catalog, link, client, absent).await?,
    ];

    if synced != [SyncOutcome::Applied; 5] {
        return Ok(());
    }

    link.applied.set_synced_to(end);
    blocking(|| repairs.on_tables_copied(catalog))?;
    // A Java master logs no changes of its tables, and a damaged one does not log their repair.
    if let Some(master) = gantry.filter(|master| !master.tables_damaged) {
        link.applied.on_copied(master.lineage, replica::log_bounds(client).await?.end);
    }
    Ok(())
}

/// Copies all tables from a slave to its master, whose log is empty.
pub(super) async fn sync_from_slave(catalog: &Catalog, slave: &Client) -> Result<(), SyncError> {
    let link = catalog.role.link();
    let absent = MissingEntries::Keep;
    sync_topics(catalog, link, slave, Some(&BTreeMap::new()), absent).await?;
    sync_groups(catalog, link, slave, absent).await?;
    sync_offsets(catalog, link, slave, absent).await?;
    sync_subscriptions(catalog, link, slave, Some(absent)).await?;
    sync_users(catalog, link, slave, absent).await?;
    Ok(())
}

/// Copies the tables whose files are damaged here from another replica.
pub(crate) async fn sync_damaged(
    catalog: &Catalog,
    repairs: &Repairs,
    client: &Client,
    absent: MissingEntries,
) -> Result<(), SyncError> {
    let link = catalog.role.link();
    for table in repairs.damaged_tables() {
        match table.as_str() {
            "topics" => sync_topics(catalog, link, client, Some(&BTreeMap::new()), absent).await?,
            "groups" | "request-modes" => sync_groups(catalog, link, client, absent).await?,
            "offsets" => sync_offsets(catalog, link, client, absent).await?,
            "subscriptions" => sync_subscriptions(catalog, link, client, Some(absent)).await?,
            "users" => sync_users(catalog, link, client, absent).await?,
            _ => continue,
        };
    }
    Ok(blocking(|| repairs.on_tables_copied(catalog))?)
}

/// Discards the messages of the topics that a Gantry master has deleted.
pub(crate) fn drop_deleted(catalog: &Catalog, dropped: &BTreeMap<String, u64>) -> io::Result<()> {
    dropped.iter().try_for_each(|(topic, end)| replay::drop_messages(catalog, topic, *end))?;
    catalog.store.add_old_deletions(dropped)
}

/// Syncs the topic table. `dropped` lists the deletions that a Gantry master reports; a Java master reports none.
async fn sync_topics(
    catalog: &Catalog,
    link: &SlaveLink,
    client: &Client,
    dropped: Option<&BTreeMap<String, u64>>,
    absent: MissingEntries,
) -> Result<SyncOutcome, SyncError> {
    for _ in 0..MAX_ATTEMPTS {
        let before = link.applied.changes(Table::Topics);
        let fetched = replica::topics(client).await?;
        if link.applied.changes(Table::Topics) != before {
            continue;
        }

        let (local, _) = catalog.topics.all();
        let system_topics = catalog.topics.system_names();
        let remote: BTreeMap<_, _> = fetched
            .topic_config_table
            .into_iter()
            .filter(|(name, _)| !system_topics.contains(name))
            .collect();
        let difference = decide_difference(&local, remote, |name| {
            absent == MissingEntries::Keep || catalog.topics.is_system(name)
        });

        return Ok(blocking(|| {
            dropped.map_or(Ok(()), |dropped| drop_deleted(catalog, dropped))?;
            for topic in &difference.remove {
                match dropped {
                    Some(_) => _ = catalog.topics.remove(topic, now_ms(), || Ok(()))?,
                    None => replay::drop_topic(catalog, topic, None)?,
                }
                catalog.changed.notify_one();
            }

            catalog.topics.put_all(difference.put, now_ms())?;
            if catalog.topics.all().1 != fetched.data_version {
                catalog.topics.set_version(fetched.data_version);
                catalog.changed.notify_one();
            }
            io::Result::Ok(SyncOutcome::Applied)
        })?);
    }
    Ok(SyncOutcome::Stale)
}

async fn sync_groups(
    catalog: &Catalog,
    link: &SlaveLink,
    client: &Client,
    absent: MissingEntries,
) -> Result<SyncOutcome, SyncError> {
    for _ in 0..MAX_ATTEMPTS {
        let before = link.applied.changes(Table::Groups);
        let fetched = replica::stored_groups(client).await?;
        let modes = replica::request_modes(client).await?;
        if link.applied.changes(Table::Groups) != before {
            continue;
        }

        let (local, _) = catalog.groups.all();
        let version = fetched.data_version;
        let difference = decide_difference(&local, fetched.into_groups(), |name| {
            absent == MissingEntries::Keep || SYSTEM_GROUPS.contains(&name)
        });

        return Ok(blocking(|| {
            for group in &difference.remove {
                catalog.groups.remove(group, now_ms())?;
            }
            catalog.groups.put_all(difference.put, now_ms())?;
            match absent {
                MissingEntries::Remove => catalog.request_modes.replace(modes)?,
                MissingEntries::Keep => {
                    let mut modes =
                        modes.message_request_mode_map.into_values().flat_map(BTreeMap::into_values);
                    modes.try_for_each(|mode| catalog.request_modes.put(mode))?;
                }
            }
            catalog.groups.set_version(version);
            io::Result::Ok(SyncOutcome::Applied)
        })?);
    }
    Ok(SyncOutcome::Stale)
}

/// Syncs the subscriptions. `absent` is `None` for a Java master, which has none.
async fn sync_subscriptions(
    catalog: &Catalog,
    link: &SlaveLink,
    client: &Client,
    absent: Option<MissingEntries>,
) -> Result<SyncOutcome, SyncError> {
    let Some(absent) = absent else { return Ok(SyncOutcome::Applied) };

    let local = &catalog.offsets.subscriptions;
    for _ in 0..MAX_ATTEMPTS {
        let before = link.applied.changes(Table::Subscriptions);
        let Some(fetched) = replica::subscriptions(client).await? else { return Ok(SyncOutcome::Applied) };
        if link.applied.changes(Table::Subscriptions) != before {
            continue;
        }

        blocking(|| match absent {
            MissingEntries::Remove => local.replace(fetched),
            MissingEntries::Keep => fetched.into_iter().for_each(|(key, value)| local.put(&key, Some(value))),
        });
        catalog.offsets.resume_resets();
        return Ok(SyncOutcome::Applied);
    }
    Ok(SyncOutcome::Stale)
}

async fn sync_users(
    catalog: &Catalog,
    link: &SlaveLink,
    client: &Client,
    absent: MissingEntries,
) -> Result<SyncOutcome, SyncError> {
    for _ in 0..MAX_ATTEMPTS {
        let before = link.applied.changes(Table::Users);
        let fetched = match users::sealed_users::<StoredUsers>(client, replica::TIMEOUT).await {
            Err(e) if e.response_code() == Some(ResponseCode::REQUEST_CODE_NOT_SUPPORTED) => {
                java_users(catalog, client).await?
            }
            response => response?.map(|all| all.users),
        };

        if link.applied.changes(Table::Users) == before {
            // For duplicate names the later entry wins, which is the master's.
            let kept = if absent == MissingEntries::Keep { catalog.users.all() } else { Vec::new() };
            fetched.map_or(Ok(()), |all| blocking(|| catalog.users.replace([kept, all].concat())))?;
            return Ok(SyncOutcome::Applied);
        }
    }
    Ok(SyncOutcome::Stale)
}

/// Returns the users of a Java master. `None` if it does not support users, or if there is no key here to seal their
/// passwords.
async fn java_users(catalog: &Catalog, client: &Client) -> Result<Option<Vec<StoredUser>>, RequestError> {
    let keys = catalog.access.keys();
    let configured = catalog.access.authorizer.configured();
    if keys.is_empty() {
        return Ok(None);
    }

    let listed = tokio::try_join!(
        users::list_users(client, replica::TIMEOUT),
        users::list_acls(client, replica::TIMEOUT)
    );
    let (all, acls) = match listed {
        Err(e) if e.response_code().is_some() => return Ok(None),
        listed => listed?,
    };

    let acls: BTreeMap<_, _> = acls.iter().map(|acl| (&acl.subject, acl)).collect();
    let stored = all.iter().filter(|user| !configured.contains(&user.username)).filter_map(|user| {
        StoredUser::from_wire(user, acls.get(&acl::subject(&user.username)).copied(), &keys)
            .inspect_err(|error| {
                tracing::warn!(user = user.username, "cannot sync a user from the master: {error}")
            })
            .ok()
    });
    Ok(Some(stored.collect()))
}

/// Pushes the local commits that are ahead of the master's offsets, then applies the master's.
pub(super) async fn sync_offsets(
    catalog: &Catalog,
    link: &SlaveLink,
    client: &Client,
    absent: MissingEntries,
) -> Result<SyncOutcome, SyncError> {
    let applied_position_key = offsets::key(METADATA_TOPIC, METADATA_GROUP);
    for _ in 0..MAX_ATTEMPTS {
        let before = link.applied.changes(Table::Offsets);
        let mut fetched = replica::offsets(client).await?;
        fetched.remove(&applied_position_key);
        let local_commits = link.local_offsets.all();
        push_offsets::push(catalog, client, &local_commits, &fetched).await?;
        if link.applied.changes(Table::Offsets) != before {
            continue;
        }

        let deleted = catalog
            .offsets
            .all()
            .0
            .into_keys()
            .filter(|k| *k != applied_position_key && !fetched.contains_key(k));
        deleted
            .filter(|_| absent == MissingEntries::Remove)
            .for_each(|key| replay::remove_offsets(catalog, &key));
        fetched.iter().for_each(|(key, queues)| replay::put_offsets(catalog, key, queues));
        link.local_offsets.forget(&local_commits);
        return Ok(SyncOutcome::Applied);
    }
    Ok(SyncOutcome::Stale)
}

/// The changes that make a local table equal to the master's.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Difference<T> {
    pub put: Vec<T>,
    pub remove: Vec<String>,
}

/// Computes the entries to store and to remove. Names for which `keep` returns true are never removed.
pub(crate) fn decide_difference<T: PartialEq>(
    local: &BTreeMap<String, T>,
    remote: BTreeMap<String, T>,
    keep: impl Fn(&str) -> bool,
) -> Difference<T> {
    let remove = local.keys().filter(|name| !remote.contains_key(*name) && !keep(name)).cloned().collect();
    let put = remote.into_iter().filter(|(name, value)| local.get(name) != Some(value)).map(|(_, v)| v);
    Difference { put: put.collect(), remove }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::broker::Broker;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use protocol::bodies::topic_config::{TopicConfig, TopicConfigAndMappingSerializeWrapper};
    use protocol::json::JsonBody;
    use remoting::Peer;
    use remoting::handler::{Handler, Reply, Request};
    use store::disk::memory::MemoryDisk;

    use crate::testing::slave;

    fn topic(name: &str) -> TopicConfig {
        TopicConfig { topic_name: name.to_owned(), ..TopicConfig::default() }
    }

    /// A master that creates and replicates a topic while its first response is still in flight.
    struct Slow {
        slave: Arc<Broker>,
        requests: Arc<AtomicUsize>,
    }

    impl Handler for Slow {
        fn handle(&self, _: &Peer, _: &Request<'_>, reply: &mut Reply) {
            let mut table = TopicConfigAndMappingSerializeWrapper::default();
            let mut put = |name: &str| table.topic_config_table.insert(name.to_owned(), topic(name));
            put("Old");
            if self.requests.fetch_add(1, Ordering::SeqCst) == 0 {
                self.slave.role.link().applied.count(&[Table::Topics]);
                self.slave.topics.put(topic("New"), 1).unwrap();
            } else {
                put("New");
            }
            reply.body = table.encode();
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn stale_table_is_fetched_again() {
        let dir = tempfile::tempdir().unwrap();
        let slave = slave::open(dir.path(), &MemoryDisk::new(1 << 30));
        let requests = Arc::<AtomicUsize>::default();
        let (client, _stop) =
            slave::connect_to(Slow { slave: slave.clone(), requests: requests.clone() }).await;
        let link = slave.role.link();
        let synced =
            sync_topics(&slave, link, &client, Some(&BTreeMap::new()), MissingEntries::Remove).await.unwrap();
        assert_eq!(synced, SyncOutcome::Applied);
        assert!(slave.topics.get("Old").is_some());
        assert!(slave.topics.get("New").is_some(), "it was in the log but not in the first response");
        assert_eq!(requests.load(Ordering::SeqCst), 2);
    }

    #[test]
    fn difference_has_changed_entries_and_spares_kept_ones() {
        let table = |pairs: &[(&str, i32)]| pairs.iter().map(|(k, v)| ((*k).to_owned(), *v)).collect();
        let local: BTreeMap<String, i32> = table(&[("same", 1), ("old", 2), ("gone", 3), ("own", 4)]);
        let remote = table(&[("same", 1), ("old", 5), ("new", 6)]);
        let difference = decide_difference(&local, remote, |name| name == "own");
        assert_eq!(difference, Difference { put: vec![6, 5], remove: vec!["gone".to_owned()] });
    }
}
