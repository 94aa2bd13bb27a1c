//! Admits only slaves of the master's own group. A rejection names both identities, is returned to the slave and is
//! logged once. The names come from untrusted peers, so their length and the number of log lines are bounded.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use parking_lot::Mutex;
use protocol::requests::ExchangeHaInfo;
use tracing::warn;

use crate::cluster::identity::{Identity, member};

/// Maximum distinct rejections that are logged, so that a peer cannot flood the log.
const MAX_LOGGED: usize = 64;
/// Maximum characters of a peer-supplied name in a message.
const MAX_NAME: usize = 127;

/// Checks joining slaves and remembers which rejections were logged.
#[derive(Default)]
pub struct Joins {
    logged: Mutex<BTreeSet<String>>,
}

impl Joins {
    /// Checks the identity that a joining slave presents.
    ///
    /// # Errors
    /// The reason for the rejection, with the remedy.
    pub fn check(
        &self,
        master: &Identity,
        slave: &ExchangeHaInfo<'_>,
        from: SocketAddr,
    ) -> Result<(), String> {
        let Err(reason) = check_identity(master, slave) else { return Ok(()) };
        let mut logged = self.logged.lock();
        if logged.len() < MAX_LOGGED && logged.insert(reason.clone()) {
            warn!(from = %from.ip(), "slave rejected: {reason}");
        }
        drop(logged);
        Err(reason)
    }
}

fn check_identity(master: &Identity, slave: &ExchangeHaInfo<'_>) -> Result<(), String> {
    let cluster = slave.cluster_name.as_deref();
    let name = slave.broker_name.as_deref();
    let id = slave.broker_id.unwrap_or(-1);
    let identities = format!(
        "the slave is {}, the master {}",
        member(&sanitize(cluster), &sanitize(name), id),
        member(&master.cluster, &master.broker_name, master.broker_id)
    );

    if cluster != Some(&master.cluster) || name != Some(&master.broker_name) {
        return Err(format!(
            "{identities}; set brokerClusterName and brokerName of the slave to its master's, or haMasterAddress and namesrvAddr to its own master's"
        ));
    }
    if id <= 0 {
        return Err(format!("{identities}; brokerId of a slave is 1 or more"));
    }
    if slave.store_id.as_deref() == Some(&master.store_id) {
        return Err(format!(
            "{identities}, and both stores have the id {}: one is a copy; remove store.json of the slave, or give it an empty directory",
            master.store_id
        ));
    }
    Ok(())
}

/// Escapes and truncates a peer-supplied name for logging.
fn sanitize(name: Option<&str>) -> String {
    let shown = name.unwrap_or("?").escape_debug().take(MAX_NAME);
    shown.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn master() -> Identity {
        Identity {
            store_id: "aa".into(),
            cluster: "C1".into(),
            broker_name: "G1".into(),
            broker_id: 0,
            created_at: 1,
        }
    }

    #[test]
    fn peer_supplied_names_are_sanitized_and_logging_is_bounded() {
        let joins = Joins::default();
        for n in 0..10 * MAX_LOGGED {
            let name = format!("{n}\n{}", "x".repeat(100_000));
            let slave = ExchangeHaInfo {
                master_ha_address: None,
                master_flush_offset: None,
                master_address: None,
                cluster_name: Some("C1".into()),
                broker_name: Some(name.into()),
                broker_id: Some(1),
                store_id: None,
            };
            let reason = joins.check(&master(), &slave, "127.0.0.1:1".parse().unwrap()).unwrap_err();
            assert!(
                reason.len() < 500 && !reason.contains('\n') && reason.contains(&format!("group {n}")),
                "{reason}"
            );
        }
        assert_eq!(joins.logged.lock().len(), MAX_LOGGED);
    }

    #[test]
    fn only_slaves_of_the_same_group_join_and_rejections_name_both_identities() {
        let joins = Joins::default();
        let check = |cluster: &str, name: &str, id: i64, store: &str| {
            let slave = ExchangeHaInfo {
                master_ha_address: None,
                master_flush_offset: None,
                master_address: None,
                cluster_name: Some(cluster.into()),
                broker_name: Some(name.into()),
                broker_id: Some(id),
                store_id: Some(store.into()),
            };
            joins.check(&master(), &slave, "127.0.0.1:1".parse().unwrap())
        };
        assert_eq!(check("C1", "G1", 1, "bb"), Ok(()));
        for (cluster, name, id, store, remedy) in [
            ("C2", "G1", 1, "bb", "brokerClusterName"),
            ("C1", "G2", 2, "bb", "brokerName"),
            ("C1", "G1", 0, "bb", "1 or more"),
            ("C1", "G1", 1, "aa", "store.json"),
        ] {
            let reason = check(cluster, name, id, store).unwrap_err();
            let identities = format!(
                "the slave is cluster {cluster}, group {name} (member {id}), the master cluster C1, group G1 (member 0)"
            );
            assert!(reason.starts_with(&identities) && reason.contains(remedy), "{reason}");
        }
    }
}
