//! `gantry explain`: reports why a cluster is not ready, and how to fix it.

use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Args;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{Event, PersistentVolumeClaim, Pod};
use k8s_openapi::api::storage::v1::StorageClass;
use kube::core::params::ListParams;
use planner::Timestamp;
use planner::explain::{self, Explanation, Seen, explain};
use planner::facts::ClusterFacts;
use planner::labels::OPERATOR;
use planner::object::Kind;

use crate::exit::{BAD_MANIFEST, DEGRADED, Failure};
use crate::kubernetes::{Kubernetes, Place, of_cluster};
use crate::manifest_file;
use crate::name_server::runtime;
use crate::operated::Operated;
use crate::output::{self, Format};

/// Explains why a cluster in Kubernetes is not ready and how to fix it; exits with status 6 when it is not ready.
///
/// With -n HOST:PORT it targets the cluster of gantry up.
#[derive(Args)]
pub struct Arguments {
    /// The cluster; by default the only one in the namespace
    name: Option<String>,
    /// Validates a manifest offline instead, and reports why it would be rejected
    #[arg(short, long, value_name = "FILE", conflicts_with = "name")]
    file: Option<PathBuf>,
    #[command(flatten)]
    kube_options: KubeOptions,
    /// Output format: text, or one JSON object
    #[arg(long, value_enum, default_value_t = Format::Text)]
    output: Format,
}

/// Maximum number of events fetched.
const MAX_EVENTS: u32 = 2_000;
/// Default name of the operator's Lease in the Helm chart. Used for older operators, whose Lease has no label.
const LEASE: &str = "gantry-operator";

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let explanation = match (&arguments.file, &arguments.name) {
        (Some(file), _) => return of_file(file, arguments.output),
        (None, name) if arguments.place.name_server().is_some() => {
            runtime()?.block_on(look_here(&arguments.place, name.as_deref()))?
        }
        (None, name) => runtime()?.block_on(look(&arguments.place, name.as_deref()))?,
    };
    show(&explanation, arguments.output)?;
    match explanation.ready {
        true => Ok(()),
        false => Err(Failure::because(DEGRADED, format!("{} is not ready", explanation.cluster))),
    }
}

fn show(explanation: &Explanation, format: Format) -> std::io::Result<()> {
    match format {
        Format::Json => output::json(explanation),
        Format::Text => output::line(explain::text(explanation).trim_end()),
    }
}

/// What the operator would say with SpecAccepted=False.
fn of_file(file: &Path, format: Format) -> anyhow::Result<()> {
    let loaded = manifest::load(&manifest_file::read(file)?);
    let explanation = explain::of_manifest(&loaded);
    show(&explanation, format)?;
    match explanation.ready {
        true => Ok(()),
        false => Err(Failure::because(BAD_MANIFEST, format!("manifest {} cannot be used", file.display()))),
    }
}

/// Of `gantry up` there is only the status.
async fn look_here(place: &Place, name: Option<&str>) -> anyhow::Result<Explanation> {
    let (_, cluster) = &Operated::at(place, name).await?;
    let seen = Seen {
        cluster,
        pods: &[],
        claims: &[],
        sets: &[],
        events: &[],
        classes: None,
        lease: None,
        others: &[],
    };
    Ok(explain(&seen, Timestamp::now()))
}

async fn look(place: &Place, name: Option<&str>) -> anyhow::Result<Explanation> {
    let kubernetes = place.kubernetes(None).await?;
    let name = match name {
        Some(name) => name,
        None => &kubernetes.only_cluster().await?,
    };
    Ok(examine(&kubernetes, name).await?.explanation)
}

/// A cluster in Kubernetes, with the explanation of its state.
pub struct Examined {
    pub json: serde_json::Value,
    pub cluster: ObservedCluster,
    pub explanation: Explanation,
    /// Events of the cluster, its pods and its PVCs.
    pub events: Vec<Event>,
}

/// Fetches a cluster and its related objects, and explains its state.
pub async fn examine(kubernetes: &Kubernetes, name: &str) -> anyhow::Result<Examined> {
    let json = kubernetes.the_cluster(name).await?;
    let cluster = ClusterFacts::read(&json).context(
        "read the cluster's status: another version of the operator wrote it, or somebody by hand",
    )?;
    let pods: Vec<Pod> = kubernetes.list("pods", &of_cluster(name)).await?;
    let claims: Vec<PersistentVolumeClaim> = kubernetes.list("volume claims", &of_cluster(name)).await?;
    let sets = kubernetes.children(Kind::StatefulSet, name).await?.unwrap_or_default();
    let events: Vec<Event> = kubernetes.list("events", &ListParams::default().limit(MOST_EVENTS)).await?;
    let classes: Option<Vec<StorageClass>> =
        kubernetes.list_everywhere("storage classes", &ListParams::default()).await?;
    let others = match explain::waits_for_others(&cluster) {
        true => kubernetes.clusters_where_allowed().await?,
        false => Vec::new(),
    };
    // Skip unreadable clusters, such as those written by another operator version: they must not prevent this
    // explanation.
    let others: Vec<ObservedCluster> =
        others.iter().filter_map(|other| ObservedCluster::read(other).ok()).collect();
    let observed = ExplainInput {
        cluster: &cluster,
        pods: &pods,
        claims: &claims,
        sets: &sets,
        events: &events,
        classes: classes.as_deref(),
        lease: lease(kubernetes).await?,
        others: &others,
    };
    let explanation = explain(&observed, Timestamp::now());
    let objects = pods.iter().map(|pod| &pod.metadata).chain(claims.iter().map(|claim| &claim.metadata));
    let ours = Vec::from_iter(objects.map(|object| object.name.as_deref()).chain([Some(name)]));
    let events =
        events.into_iter().filter(|event| ours.contains(&event.involved_object.name.as_deref())).collect();
    Ok(Examined { json, cluster, explanation, events })
}

/// Finds the operator's Lease in any namespace that the user may list. Picks the most recently renewed one, because
/// uninstalled operators may have left theirs.
async fn lease(kubernetes: &Kubernetes) -> anyhow::Result<Option<Lease>> {
    let (label, value) = OPERATOR;
    let ours = ListParams::default().labels(&format!("{label}={value}"));
    let named = ListParams::default().fields(&format!("metadata.name={LEASE}"));
    for params in [ours, named] {
        let leases: Vec<Lease> = kubernetes.list_where_allowed("leases", &params).await?;
        let renewed = |lease: &Lease| Some(lease.spec.as_ref()?.renew_time.as_ref()?.0);
        if let Some(last) = leases.into_iter().max_by_key(renewed) {
            return Ok(Some(last));
        }
    }
    Ok(None)
}
