//! The names that the operator or `gantry up` gives to a cluster's servers. Does no I/O.

use manifest::cluster::ClusterStatus;
use manifest::cluster::status::GroupStatus;
use planner::names::Names;
use planner::observed::ObservedCluster;
use serde::Serialize;

use crate::health::Row;

/// A cluster as the operator or `gantry up` reports it.
#[derive(Clone, Copy)]
pub struct Managed<'a> {
    pub name: &'a str,
    pub status: &'a ClusterStatus,
}

/// One replica of a broker group.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct Replica {
    pub group: String,
    /// The number that `gantry switchover --to` takes.
    pub replica: u32,
    /// The name of its pod or process.
    pub name: Option<String>,
}

impl<'a> Managed<'a> {
    pub fn groups(self) -> impl Iterator<Item = &'a GroupStatus> {
        self.status.brokers.group_statuses.iter()
    }

    pub fn names(self) -> Names {
        Names { cluster: self.name.to_owned(), namespace: String::new(), domain: String::new() }
    }
}

impl Replica {
    pub fn find(managed: Option<Managed>, group: &str, replica: u32) -> Replica {
        let name = managed.and_then(|managed| {
            let index = managed.groups().find(|known| known.name == group)?.index;
            Some(managed.names().broker(index.unsigned_abs(), replica))
        });
        Replica { group: group.to_owned(), replica, name }
    }
}

impl<'a> From<&'a ObservedCluster> for Managed<'a> {
    fn from(cluster: &'a ObservedCluster) -> Managed<'a> {
        Managed { name: &cluster.name, status: &cluster.status }
    }
}

/// Returns the name of a broker's pod or process: from the status, or else as the broker reports it.
pub fn pod_name(row: &Row, managed: Option<Managed>) -> Option<String> {
    let named = row.replica.and_then(|replica| Replica::find(managed, &row.group, replica).name);
    named.or_else(|| row.pod.clone())
}
