//! `gantry explain`: reports why a cluster is not ready, and how to fix it.

use std::path::PathBuf;

use clap::Args;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{Event, PersistentVolumeClaim, Pod};
use k8s_openapi::api::storage::v1::StorageClass;
use kube::core::params::ListParams;
use planner::Timestamp;
use planner::explain::{self, ExplainInput, Explanation, explain};
use planner::labels::OPERATOR;
use planner::object::Kind;
use planner::observed::ObservedCluster;

use crate::exit::{BAD_MANIFEST, DEGRADED, Failure, format_error};
use crate::kubernetes::{KubeOptions, Kubernetes, cluster_selector, parse_cluster};
use crate::managed_cluster::ManagedCluster;
use crate::output::{self, Format};
use crate::target::{self, Target};
use crate::{expected, manifest_file, place};

/// Explains why a cluster is not ready or a manifest is invalid, and how to fix it
///
/// Exits with status 6 if the cluster is not ready, and with 3 if the manifest is invalid. A cluster name, a namespace
/// or a context selects Kubernetes; -n HOST:PORT selects the cluster of gantry up. Without any of them, it explains the
/// cluster of gantry up at the default name server if one is running, and otherwise the one in Kubernetes.
#[derive(Args)]
#[command(after_help = "Examples:
  gantry explain
  gantry explain mq -n messaging
  gantry explain cluster.yaml")]
pub struct Arguments {
    /// The cluster, by default the only one in the namespace; or a manifest, as with --file
    #[arg(value_name = "NAME|FILE")]
    name: Option<String>,
    /// Validates this manifest offline instead; - is standard input
    #[arg(short, long, value_name = "FILE", conflicts_with = "name")]
    file: Option<PathBuf>,
    #[command(flatten)]
    kube_options: KubeOptions,
    /// Output format: text, or one JSON object
    #[arg(short, long, value_enum, default_value_t = Format::Text)]
    output: Format,
}

/// Maximum number of events fetched.
const MAX_EVENTS: u32 = 2_000;

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let Arguments { name, file, kube_options, .. } = arguments;
    // Cluster names have no dot and no slash.
    let positional_file = name.as_ref().filter(|name| !place::is_dns_label(name)).map(PathBuf::from);
    let file = file.clone().or(positional_file);
    if let Some(address) = kube_options.name_server().filter(|_| file.is_none()) {
        ensure_managed(address).await?;
    }

    let explanation = match &file {
        Some(file) => explain::of_manifest(&manifest::load(&manifest_file::read_or_stdin(file)?)),
        None if kube_options.name_server().is_some() => {
            explain_local(&ManagedCluster::at(kube_options, name.as_deref()).await?.1)
        }
        None if name.is_none() && *kube_options == KubeOptions::default() => explain_default().await?,
        None => explain_in_kubernetes(kube_options, name.clone()).await?,
    };
    match arguments.output {
        Format::Json => output::json(&explanation)?,
        Format::Text => output::lines(text(explanation.clone()).trim_end())?,
    }
    if explanation.ready {
        return Ok(());
    }
    Err(match file {
        Some(file) => {
            Failure::with_status(BAD_MANIFEST, format!("manifest {} cannot be used", file.display()))
        }
        None => Failure::with_status(DEGRADED, format!("{} is not ready", explanation.cluster)),
    })
}

/// Formats an explanation. Its messages quote servers and Kubernetes, so each is kept on one line.
fn text(mut explanation: Explanation) -> String {
    let messages = explanation.findings.iter_mut().map(|finding| &mut finding.message);
    messages.chain([&mut explanation.headline]).for_each(|message| *message = output::joined([&message]));
    explain::text(&explanation)
}

/// Explains the cluster that `gantry status` would show. Only `gantry up` can explain a cluster outside Kubernetes, so
/// without it this asks Kubernetes.
async fn explain_default() -> anyhow::Result<Explanation> {
    let kube_options = KubeOptions::default();
    if let Target::NameServer { address, .. } = target::resolve(&target::Arguments::default(), None)? {
        let is_configured = address != place::DEFAULT_ADDRESS;
        let local = async {
            ensure_managed(&address).await?;
            ManagedCluster::connect(Target::NameServer { address, cluster: None }).await
        };
        let not_local = match local.await {
            Ok((_, cluster)) => return Ok(explain_local(&cluster)),
            Err(error) => error,
        };
        if let Err(error) = kube_options.kubernetes(None).await {
            let attempts = output::indented(&[not_local, error].each_ref().map(format_error));
            return Err(Failure::with_status(1, format!("found no cluster to explain:{attempts}")));
        }
        if is_configured {
            output::note(&format!(
                "gantry: using the current Kubernetes context: {}",
                format_error(&not_local)
            ));
        }
    }
    explain_in_kubernetes(&kube_options, None).await
}

/// Fails with the command to run instead if there is no status to explain.
async fn ensure_managed(address: &str) -> anyhow::Result<()> {
    let quoted = shlex::try_quote(address)?;
    anyhow::ensure!(
        !expected::is_standalone(address).await,
        "no gantry up of this user runs a cluster at {address}; for standalone servers run gantry status -n {quoted}, \
         and for Kubernetes gantry explain -n NAMESPACE"
    );
    Ok(())
}

async fn explain_in_kubernetes(
    kube_options: &KubeOptions,
    name: Option<String>,
) -> anyhow::Result<Explanation> {
    let (kubernetes, name) = kube_options.select_cluster(name).await?;
    Ok(examine(&kubernetes, &name).await?.explanation)
}

/// Explains a cluster of `gantry up`, for which only the status is available.
fn explain_local(cluster: &ObservedCluster) -> Explanation {
    let observed = ExplainInput {
        cluster,
        pods: &[],
        claims: &[],
        sets: &[],
        events: &[],
        classes: None,
        lease: None,
        others: &[],
    };
    explain(&observed, Timestamp::now())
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
    let json = kubernetes.require_cluster(name).await?;
    let cluster = parse_cluster(&json)?;
    let pods: Vec<Pod> = kubernetes.list("pods", &cluster_selector(name)).await?;
    let claims: Vec<PersistentVolumeClaim> =
        kubernetes.list("volume claims", &cluster_selector(name)).await?;
    let sets = kubernetes.owned_objects(Kind::StatefulSet, name).await?.unwrap_or_default();
    let events: Vec<Event> = kubernetes.list("events", &ListParams::default().limit(MAX_EVENTS)).await?;
    let classes: Option<Vec<StorageClass>> =
        kubernetes.list_everywhere("storage classes", &ListParams::default()).await?;
    let others = if explain::waits_for_others(&cluster) {
        kubernetes.clusters_where_allowed().await?
    } else {
        Vec::new()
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
pub async fn lease(kubernetes: &Kubernetes) -> anyhow::Result<Option<Lease>> {
    let (label, value) = OPERATOR;
    let ours = ListParams::default().labels(&format!("{label}={value}"));
    let leases: Vec<Lease> = kubernetes.list_where_allowed("leases", &ours).await?;

    let renewed = |lease: &Lease| Some(lease.spec.as_ref()?.renew_time.as_ref()?.0);
    Ok(leases.into_iter().max_by_key(renewed))
}
