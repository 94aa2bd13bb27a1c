//! Full sync of the master's tables, at every join and periodically, with requests that Java masters also serve. See
//! "What slaves copy besides the log" in docs/protocol.md.
//!
//! Entries that differ are overwritten. Entries that the master lacks are removed, unless its tables are damaged. With
//! a Gantry master, messages are deleted only for the topic deletions that it reports.

use std::collections::BTreeMap;
use std::io;

use access::{StoredUser, StoredUsers};
use client::replica::GantryMaster;
use client::{Client, RequestError, replica, users};
use protocol::bodies::acl;
use protocol::codes::ResponseCode;
use protocol::names::{METADATA_GROUP, METADATA_TOPIC, SYSTEM_GROUPS};

use super::applied::Table;
use super::{SlaveLink, push_offsets};
use crate::broker::Broker;
use crate::clock::{blocking, now_ms};
use crate::metadata::apply;
use crate::tables::offsets;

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
pub(super) enum Synced {
    /// The table matches the master's.
    TakenOver,
    /// Every fetched copy was already stale, so the table was left as the log updated it.
    Overtaken,
}

/// Treatment of a local entry that the other replica does not have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Absent {
    /// Remove it, because it was deleted there.
    Removed,
    /// Keep it, because the other replica may have lost it or not received it yet.
    Kept,
}

impl Absent {
    pub(super) fn under(master: Option<&GantryMaster>) -> Absent {
        if master.is_some_and(|master| master.tables_damaged) { Absent::Kept } else { Absent::Removed }
    }
}

/// Syncs all tables to the state at the master's log offset `end` or later. `gantry` is the join response of a Gantry
/// master.
pub(super) async fn sync_all(
    broker: &Broker,
    link: &SlaveLink,
    client: &Client,
    gantry: Option<&GantryMaster>,
    end: u64,
) -> Result<(), SyncError> {
    let absent = Absent::under(gantry);
    let synced = [
        sync_topics(broker, link, client, gantry.map(|master| &master.dropped), absent).await?,
        sync_groups(broker, link, client, absent).await?,
        sync_offsets(broker, link, client, absent).await?,
        sync_users(broker, link, client, absent).await?,
    ];
    if synced == [Synced::TakenOver; 4] {
        link.applied.tables_reach(end);
        link.applied.set_current(true);
        blocking(|| broker.repairs.on_tables_copied(broker))?;
    }
    Ok(())
}

/// Copies the tables whose files are damaged here from another replica.
pub(crate) async fn sync_damaged(broker: &Broker, client: &Client, absent: Absent) -> Result<(), SyncError> {
    let link = broker.terms.link();
    for table in broker.repairs.damaged_tables() {
        match table.as_str() {
            "topics" => sync_topics(broker, link, client, Some(&BTreeMap::new()), absent).await?,
            "groups" | "request-modes" => sync_groups(broker, link, client, absent).await?,
            "offsets" => sync_offsets(broker, link, client, absent).await?,
            "users" => sync_users(broker, link, client, absent).await?,
            _ => continue,
        };
    }
    Ok(blocking(|| broker.repairs.on_tables_copied(broker))?)
}

/// Discards the messages of the topics that a Gantry master has deleted.
pub(super) fn drop_deleted(broker: &Broker, dropped: &BTreeMap<String, u64>) -> io::Result<()> {
    dropped.iter().try_for_each(|(topic, end)| apply::drop_messages(broker, topic, *end))
}

/// Syncs the topic table. `dropped` lists the deletions that a Gantry master reports; a Java master reports none.
async fn sync_topics(
    broker: &Broker,
    link: &SlaveLink,
    client: &Client,
    dropped: Option<&BTreeMap<String, u64>>,
    absent: Absent,
) -> Result<Synced, SyncError> {
    for _ in 0..MAX_ATTEMPTS {
        let before = link.applied.changes(Table::Topics);
        let masters = replica::topics(client).await?;
        if link.applied.changes(Table::Topics) != before {
            continue;
        }
        let (ours, _) = broker.topics.all();
        let of_every_broker = broker.topics.system_names();
        let theirs: BTreeMap<_, _> = masters
            .topic_config_table
            .into_iter()
            .filter(|(name, _)| !of_every_broker.contains(name))
            .collect();
        let difference =
            decide_difference(&ours, theirs, |name| absent == Absent::Kept || broker.topics.is_system(name));
        return Ok(blocking(|| {
            dropped.map_or(Ok(()), |dropped| drop_deleted(broker, dropped))?;
            for topic in &difference.remove {
                match dropped {
                    Some(_) => _ = broker.topics.remove(topic, now_ms(), || Ok(()))?,
                    None => apply::drop_topic(broker, topic, None)?,
                }
                broker.changed.notify_one();
            }
            broker.topics.put_all(difference.put, now_ms())?;
            if broker.topics.all().1 != masters.data_version {
                broker.topics.set_version(masters.data_version);
                broker.changed.notify_one();
            }
            io::Result::Ok(Synced::TakenOver)
        })?);
    }
    Ok(Synced::Overtaken)
}

async fn sync_groups(
    broker: &Broker,
    link: &SlaveLink,
    client: &Client,
    absent: Absent,
) -> Result<Synced, SyncError> {
    for _ in 0..MAX_ATTEMPTS {
        let before = link.applied.changes(Table::Groups);
        let masters = replica::groups(client).await?;
        let modes = replica::request_modes(client).await?;
        if link.applied.changes(Table::Groups) != before {
            continue;
        }
        let (ours, _) = broker.groups.all();
        let version = masters.data_version;
        let difference = decide_difference(&ours, masters.into_groups(), |name| {
            absent == Absent::Kept || SYSTEM_GROUPS.contains(&name)
        });
        return Ok(blocking(|| {
            for group in &difference.remove {
                broker.groups.remove(group, now_ms())?;
            }
            broker.groups.put_all(difference.put, now_ms())?;
            match absent {
                Absent::Removed => broker.request_modes.replace(modes)?,
                Absent::Kept => {
                    let mut modes =
                        modes.message_request_mode_map.into_values().flat_map(BTreeMap::into_values);
                    modes.try_for_each(|mode| broker.request_modes.put(mode))?;
                }
            }
            broker.groups.set_version(version);
            io::Result::Ok(Synced::TakenOver)
        })?);
    }
    Ok(Synced::Overtaken)
}

async fn sync_users(
    broker: &Broker,
    link: &SlaveLink,
    client: &Client,
    absent: Absent,
) -> Result<Synced, SyncError> {
    for _ in 0..MAX_ATTEMPTS {
        let before = link.applied.changes(Table::Users);
        let masters = match users::sealed_users::<StoredUsers>(client, replica::TIMEOUT).await {
            Err(e) if e.refusal() == Some(ResponseCode::REQUEST_CODE_NOT_SUPPORTED) => {
                java_users(broker, client).await?
            }
            answer => answer?.map(|all| all.users),
        };
        if link.applied.changes(Table::Users) == before {
            // For duplicate names the later entry wins, which is the master's.
            let kept = if absent == Absent::Kept { broker.users.all() } else { Vec::new() };
            masters.map_or(Ok(()), |all| blocking(|| broker.users.replace([kept, all].concat())))?;
            return Ok(Synced::TakenOver);
        }
    }
    Ok(Synced::Overtaken)
}

/// Returns the users of a Java master. `None` if it does not support users, or if there is no key here to seal their
/// passwords.
async fn java_users(broker: &Broker, client: &Client) -> Result<Option<Vec<StoredUser>>, RequestError> {
    let (keys, configured) = (broker.access.keys(), broker.access.gate.configured());
    if keys.is_empty() {
        return Ok(None);
    }
    let listed = tokio::try_join!(
        users::list_users(client, replica::TIMEOUT),
        users::list_acls(client, replica::TIMEOUT)
    );
    let (all, acls) = match listed {
        Err(e) if e.refusal().is_some() => return Ok(None),
        listed => listed?,
    };
    let acls: BTreeMap<_, _> = acls.iter().map(|acl| (&acl.subject, acl)).collect();
    let stored = all.iter().filter(|user| !configured.contains(&user.username)).filter_map(|user| {
        StoredUser::from_wire(user, acls.get(&acl::subject(&user.username)).copied(), &keys)
            .inspect_err(|why| {
                tracing::warn!(user = user.username, "a user of the master is not taken over: {why}")
            })
            .ok()
    });
    Ok(Some(stored.collect()))
}

/// Pushes the local commits that are ahead of the master's offsets, then applies the master's.
pub(super) async fn sync_offsets(
    broker: &Broker,
    link: &SlaveLink,
    client: &Client,
    absent: Absent,
) -> Result<Synced, SyncError> {
    let ours_alone = offsets::key(METADATA_TOPIC, METADATA_GROUP);
    for _ in 0..MAX_ATTEMPTS {
        let before = link.applied.changes(Table::Offsets);
        let mut masters = replica::offsets(client).await?;
        masters.remove(&ours_alone);
        let taken = link.taken.all();
        push_offsets::push(broker, client, &taken, &masters).await?;
        if link.applied.changes(Table::Offsets) != before {
            continue;
        }
        let gone =
            broker.offsets.all().0.into_keys().filter(|k| *k != ours_alone && !masters.contains_key(k));
        gone.filter(|_| absent == Absent::Removed).for_each(|key| apply::remove_offsets(broker, &key));
        masters.iter().for_each(|(key, queues)| apply::put_offsets(broker, key, queues));
        link.taken.forget(&taken);
        return Ok(Synced::TakenOver);
    }
    Ok(Synced::Overtaken)
}

/// The changes that make a local table equal to the master's.
#[derive(Debug, PartialEq, Eq)]
struct Difference<T> {
    put: Vec<T>,
    remove: Vec<String>,
}

/// Computes the entries to store and to remove. Names for which `keep` returns true are never removed.
fn decide_difference<T: PartialEq>(
    ours: &BTreeMap<String, T>,
    theirs: BTreeMap<String, T>,
    stays: impl Fn(&str) -> bool,
) -> Difference<T> {
    let remove = ours.keys().filter(|name| !theirs.contains_key(*name) && !stays(name)).cloned().collect();
    let put = theirs.into_iter().filter(|(name, value)| ours.get(name) != Some(value)).map(|(_, v)| v);
    Difference { put: put.collect(), remove }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use protocol::bodies::topic_config::{TopicConfig, TopicConfigAndMappingSerializeWrapper};
    use protocol::json::JsonBody;
    use remoting::Peer;
    use remoting::handler::{Handler, Reply, Request};
    use store::disk::memory::MemoryDisk;

    use crate::metadata::Change;
    use crate::test_slave;

    fn topic(name: &str) -> TopicConfig {
        TopicConfig { topic_name: name.to_owned(), ..TopicConfig::default() }
    }

    /// A master that creates and replicates a topic while its first response is still in flight.
    struct Slow {
        slave: Arc<Broker>,
        asked: Arc<AtomicUsize>,
    }

    impl Handler for Slow {
        fn handle(&self, _: &Peer, _: &Request<'_>, reply: &mut Reply) {
            let mut table = TopicConfigAndMappingSerializeWrapper::default();
            let mut put = |name: &str| table.topic_config_table.insert(name.to_owned(), topic(name));
            put("Old");
            if self.asked.fetch_add(1, Ordering::SeqCst) == 0 {
                self.slave.terms.link().applied.count(&Change::PutTopic(topic("New")));
                self.slave.topics.put(topic("New"), 1).unwrap();
            } else {
                put("New");
            }
            reply.body = table.encode();
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_table_that_is_older_than_the_log_is_asked_for_again() {
        let dir = tempfile::tempdir().unwrap();
        let slave = test_slave::open(dir.path(), &MemoryDisk::new(1 << 30));
        let asked = Arc::<AtomicUsize>::default();
        let (client, _stop) =
            test_slave::connect_to(Slow { slave: slave.clone(), asked: asked.clone() }).await;
        let link = slave.terms.link();
        let synced =
            sync_topics(&slave, link, &client, Some(&BTreeMap::new()), Absent::Removed).await.unwrap();
        assert_eq!(synced, Synced::TakenOver);
        assert!(slave.topics.get("Old").is_some());
        assert!(slave.topics.get("New").is_some(), "the log had brought it, the first answer had not");
        assert_eq!(asked.load(Ordering::SeqCst), 2);
    }

    #[test]
    fn only_what_differs_is_put_and_only_what_may_go_is_removed() {
        let table = |pairs: &[(&str, i32)]| pairs.iter().map(|(k, v)| ((*k).to_owned(), *v)).collect();
        let ours: BTreeMap<String, i32> = table(&[("same", 1), ("old", 2), ("gone", 3), ("own", 4)]);
        let theirs = table(&[("same", 1), ("old", 5), ("new", 6)]);
        let difference = decide_difference(&ours, theirs, |name| name == "own");
        assert_eq!(difference, Difference { put: vec![6, 5], remove: vec!["gone".to_owned()] });
    }
}
