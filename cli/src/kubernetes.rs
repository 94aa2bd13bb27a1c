//! Access to Kubernetes through the kubeconfig, as in kubectl. Commands that do not need it never touch it.

use anyhow::{Context, anyhow, bail};
use clap::Args;
use kube::core::params::ListParams;
use planner::observed::ObservedCluster;

use crate::exit::format_error;

pub mod administrator;
mod api;
pub mod forward;
pub mod operator_settings;
pub mod view;

pub use api::Kubernetes;

/// Maximum number of objects per list request. A cluster has a few hundred.
const MAX_OBJECTS: u32 = 5_000;

/// Returns whether this runs as a kubectl plugin: `kubectl gantry` executes a file named `kubectl-gantry`.
pub fn is_plugin() -> bool {
    let file = std::env::args_os().next().map(std::path::PathBuf::from);
    file.and_then(|file| Some(file.file_name()?.to_str()?.starts_with("kubectl-"))).unwrap_or(false)
}

/// The Kubernetes namespace and context.
#[derive(Debug, Args, Clone, PartialEq, Eq, Default)]
pub struct KubeOptions {
    /// The Kubernetes namespace; by default that of the kubeconfig's context
    #[arg(short, long, value_name = "NAMESPACE", value_parser = crate::place::check)]
    pub namespace: Option<String>,
    /// The kubeconfig context; by default the current one
    #[arg(long, value_name = "NAME")]
    pub context: Option<String>,
}

impl KubeOptions {
    /// Returns the value of `-n` if it is a name server address. A namespace cannot contain a colon.
    pub fn name_server(&self) -> Option<&str> {
        self.namespace.as_deref().filter(|given| given.contains(':'))
    }

    /// Loads the kubeconfig without sending a request. `default_namespace` is used if no namespace was given.
    ///
    /// # Errors
    /// `-n` is an address, or there is no usable kubeconfig. The error says how `-n` was understood.
    pub async fn kubernetes(&self, default_namespace: Option<&str>) -> anyhow::Result<Kubernetes> {
        if let Some(address) = self.name_server() {
            bail!("{address} is the address of a name server, but a Kubernetes namespace is needed here");
        }
        self.load(default_namespace).await.map_err(|error| match &self.namespace {
            Some(namespace) => anyhow!(
                "{}; {namespace} has no port, so it is read as a Kubernetes namespace and not as a name server",
                format_error(&error)
            ),
            None => error,
        })
    }

    /// Loads the kubeconfig for a command that can also work without Kubernetes. `name` is the cluster, if given.
    pub async fn kubernetes_for(&self, name: Option<&str>) -> anyhow::Result<Kubernetes> {
        self.kubernetes(None).await.map_err(|error| match name {
            Some(name) if *self == KubeOptions::default() => anyhow!(
                "{}; cluster {name} is looked up in Kubernetes, because no name server is given with -n HOST:PORT",
                format_error(&error)
            ),
            _ => error,
        })
    }

    /// Loads the kubeconfig, and returns the client with `name`, or else with the name of the namespace's only cluster.
    pub async fn select_cluster(&self, name: Option<String>) -> anyhow::Result<(Kubernetes, String)> {
        let kubernetes = self.kubernetes_for(name.as_deref()).await?;
        let name = match name {
            Some(name) => name,
            None => kubernetes.only_cluster().await?,
        };
        Ok((kubernetes, name))
    }
}

/// Returns list parameters that select a cluster's objects by label.
pub fn cluster_selector(name: &str) -> ListParams {
    ListParams::default().labels(&format!("{}={name}", planner::labels::CLUSTER)).limit(MAX_OBJECTS)
}

/// Parses a `RocketMQCluster` that the API server returned.
pub fn parse_cluster(json: &serde_json::Value) -> anyhow::Result<ObservedCluster> {
    ObservedCluster::read(json).context(
        "read the cluster's status: another version of the operator wrote it, or it was edited manually",
    )
}
