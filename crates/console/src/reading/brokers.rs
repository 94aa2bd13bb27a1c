//! Queries for broker health, settings and producers, and for the cluster's Kubernetes resource.

use std::collections::BTreeMap;
use std::rc::Rc;

use admin::broker_groups::BrokerGroup;
use admin::health::{Status, assess, observe};
use client::now_ms;
use client::{replica, survey};
use futures::future::join_all;
use protocol::bodies::archive::ArchiveStatus;
use protocol::bodies::connection::ProducerTableInfo;
use protocol::bodies::route::MASTER_ID;
use serde::Serialize;

use super::{LIST_TTL, Reader, VALUE_TTL};
use crate::history::{Point, Series};
use crate::kubernetes::{Kubernetes, Resource};
use crate::options::LocalCluster;
use crate::problem::{Problem, Result};
use crate::text::{Text, t};

pub type Properties = BTreeMap<String, String>;

pub struct Health {
    pub status: Status,
    pub local: Option<LocalCluster>,
    /// Runtime info of the brokers that responded, by address.
    pub runtime_info: BTreeMap<String, Properties>,
    /// Messages per second. Empty if any master does not report its rate.
    pub rate_in: Vec<Point>,
    pub rate_out: Vec<Point>,
}

/// A broker group's archive. With neither a status nor an error, it has none.
#[derive(Serialize)]
pub struct GroupArchive {
    pub name: String,
    pub archive: Option<ArchiveStatus>,
    pub error: Option<Text>,
}

impl Reader {
    pub async fn archives(&self) -> Result<Rc<Vec<GroupArchive>>> {
        let cluster = self.cluster().await?;
        let ask = async |group: &BrokerGroup| {
            let request = async |client| client::archive::status(&client).await;
            let status = group.call(self.connections(), "read the archive's status", request).await;
            let denial =
                t!("the archive needs the Get permission on the cluster", "查看归档需要集群的读取权限");
            let (archive, error) = match status {
                Ok(archive) => (archive, None),
                Err(error) => (None, Some(Problem::from(error).explain_denial(denial).text)),
            };
            GroupArchive { name: group.name.clone(), archive, error }
        };
        let fetch = async { Ok(join_all(cluster.brokers.iter().map(&ask)).await) };
        self.cached("archives", "", VALUE_TTL, fetch).await
    }

    pub async fn health(&self) -> Result<Rc<Health>> {
        self.cached("health", "", VALUE_TTL, async {
            let (observed, local) =
                tokio::join!(observe(&self.routes, self.routes.cluster()), (self.find_local)(&self.routes));
            let observed = observed?;
            let responded = observed.iter().filter_map(|broker| {
                Some((broker.address.clone(), broker.report.as_ref().ok()?.stats.clone()))
            });
            let runtime_info: BTreeMap<String, Properties> = responded.collect();
            // Missing permissions of the viewer are not a cluster health problem.
            let mut denied = observed.iter().filter(|broker| broker.denied);
            if runtime_info.is_empty()
                && let Some(denial) = denied.find_map(|broker| broker.report.as_ref().err())
            {
                return Err(Problem::forbidden(Text::verbatim(denial)));
            }
            let masters = observed.iter().filter(|broker| broker.id == MASTER_ID);
            let stored: Option<f64> = masters.map(|master| rate_in(runtime_info.get(&master.address)?)).sum();
            let stored = stored.filter(|_| !runtime_info.is_empty());
            let delivered = stored.and(runtime_info.values().map(rate_out).sum());
            let (rate_in, rate_out) = (self.record(Series::In, stored), self.record(Series::Out, delivered));
            let has_manifest = local.is_some() || self.has_operator;
            let expected = local.as_ref().map(|local| local.expected.clone());
            let mut status = assess(&self.routes, observed, expected).await;
            let members = status.rows.iter().map(|row| (row.group.as_str(), row.members)).collect();
            let mut membership = self.membership.borrow_mut();
            status.attention.extend(membership.missing(&members, now_ms()));
            if !has_manifest {
                let groups = status.rows.iter().map(|row| (row.group.as_str(), row.takes_messages));
                status.problems.extend(membership.vanished(&Vec::from_iter(groups), now_ms()));
            }
            Ok(Health { status, local, runtime_info, rate_in, rate_out })
        })
        .await
    }

    /// Returns a broker's settings with secrets hidden. `address` must come from a name server.
    pub async fn settings(&self, address: &str) -> Result<Rc<Properties>> {
        self.cached("settings", address, LIST_TTL, async {
            let mut settings = replica::settings(&self.connections().to(address).await?).await?;
            for (_, value) in
                settings.iter_mut().filter(|(name, value)| !value.is_empty() && is_secret(name, value))
            {
                *value = "(hidden)".to_owned();
            }
            Ok(settings)
        })
        .await
    }

    pub async fn producers(&self, address: &str) -> Result<Rc<ProducerTableInfo>> {
        let fetch = async { Ok(survey::producers(&self.connections().to(address).await?).await?) };
        self.cached("producers", address, LIST_TTL, fetch).await
    }

    pub async fn resource(&self, kubernetes: &dyn Kubernetes) -> Result<Rc<Resource>> {
        self.cached("resource", "", LIST_TTL, async {
            kubernetes.fetch().await.map_err(|error| Problem::upstream(Text::verbatim(error)))
        })
        .await
    }
}

pub fn rate_in(runtime_info: &Properties) -> Option<f64> {
    latest(runtime_info.get("putTps")?)
}

/// RocketMQ 4 misspells the name.
pub fn rate_out(runtime_info: &Properties) -> Option<f64> {
    latest(runtime_info.get("getTransferredTps").or(runtime_info.get("getTransferedTps"))?)
}

/// Reads the first of the rates over 10 s, 1 min and 10 min.
fn latest(rates: &str) -> Option<f64> {
    rates.split(' ').next()?.parse().ok().filter(|rate: &f64| rate.is_finite())
}

fn is_secret(name: &str, value: &str) -> bool {
    let setting = format!("{name}={value}").to_lowercase();
    ["password", "secret", "credential", "token", "accesskey", "exporterheader"]
        .iter()
        .any(|word| setting.contains(word))
}
