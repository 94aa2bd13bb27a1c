//! Finds out whether a custom resource manages a topic, consumer group or user. Brokers do not know that, so it is read
//! from Kubernetes or from `gantry up`.

use std::io::ErrorKind;
use std::time::Duration;

pub use admin::owners::Kind;
use admin::owners::Owners;
use anyhow::Context;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::core::params::ListParams;
use local::control::OWNERS_FILE;
use planner::documents::{OWNERS, record_name};

use crate::exit::format_error;
use crate::kubernetes::KubeOptions;
use crate::managed_cluster::ManagedCluster;
use crate::output;
use crate::target::{self, Target};

/// How long `gantry up` may take to respond.
const LOCAL_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns a warning if a custom resource manages `name`. A failed lookup is reported and does not prevent the change.
pub async fn warning(target: &target::Arguments, kind: Kind, name: &str) -> Option<String> {
    let owners = read(target).await.unwrap_or_else(|error| {
        let why = format_error(&error);
        output::note(&format!("gantry: cannot check whether a custom resource manages {name}: {why}"));
        Owners::default()
    });
    let owner = owners.of(kind, name)?;
    Some(format!(
        "{owner} manages {name}, and what it declares is restored within 10 minutes; change that custom resource instead"
    ))
}

async fn read(target: &target::Arguments) -> anyhow::Result<Owners> {
    let json = match target.topics_target()? {
        Target::NameServer { address, cluster } => of_local_cluster(&address, cluster.as_deref()).await?,
        Target::Kubernetes { name, kube_options } => in_kubernetes(&kube_options, name).await?,
    };
    json.map_or(Ok(Owners::default()), |json| serde_json::from_str(&json).context(OWNERS))
}

async fn of_local_cluster(address: &str, cluster: Option<&str>) -> anyhow::Result<Option<String>> {
    let running = ManagedCluster::latest_local(address, LOCAL_TIMEOUT).await?;
    let running = running.filter(|json| cluster.is_none_or(|name| json["metadata"]["name"] == name));
    let Some(file) = running.as_ref().and_then(|json| json["status"][OWNERS_FILE].as_str()) else {
        return Ok(None);
    };
    match std::fs::read_to_string(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        json => json.map(Some).with_context(|| format!("read {file}")),
    }
}

async fn in_kubernetes(kube_options: &KubeOptions, name: Option<String>) -> anyhow::Result<Option<String>> {
    let (kubernetes, cluster) = kube_options.select_cluster(name).await?;
    let named = ListParams::default().fields(&format!("metadata.name={}", record_name(&cluster)));
    let found: Vec<ConfigMap> = kubernetes.list("config maps", &named).await?;
    Ok(found.into_iter().find_map(|record| record.data?.remove(OWNERS)))
}
