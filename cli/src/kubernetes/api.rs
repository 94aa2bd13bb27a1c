//! Client of the Kubernetes API server, based on the `kube` crate.

use std::fmt::Debug;
use std::time::Duration;

use anyhow::Context;
use futures::AsyncReadExt;
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::core::v1::Pod;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind, ListParams, LogParams, Patch, PatchParams};
use kube::config::Kubeconfig;
use kube::{Api, Client};
use kubeconfig::{ApiServer, LoadError};
use planner::object::{Kind, ObjectRef};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::{KubeOptions, cluster_selector};

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Field manager name used for writes.
const MANAGER: &str = "gantry-cli";
/// Remedy shown when no kubeconfig is usable.
const REMEDY: &str = "set KUBECONFIG to a kubeconfig, or choose one of its contexts with --context";
/// Remedy shown when the API server lacks the definitions, or has only those of a release before 1.0.
const NOT_SERVED: &str = "this Kubernetes does not serve the API gantry.rs/v1; install the operator, or upgrade it to the version \
                          of this gantry, or use the gantry of the operator's version";

/// A built-in Kubernetes kind that can be listed.
pub trait BuiltIn: kube::Resource<DynamicType = ()> + Clone + DeserializeOwned + Debug {}

impl<K: kube::Resource<DynamicType = ()> + Clone + DeserializeOwned + Debug> BuiltIn for K {}

/// An API server client, bound to a namespace.
#[derive(Clone)]
pub struct Kubernetes {
    pub client: Client,
    server: ApiServer,
    pub namespace: String,
    address: String,
}

impl KubeOptions {
    /// Loads the kubeconfig without sending a request. `default_namespace` is used if no namespace was given.
    ///
    /// # Errors
    /// There is no configuration, or it cannot be used.
    pub(super) async fn load(&self, default_namespace: Option<&str>) -> anyhow::Result<Kubernetes> {
        // Fails only if a provider is already installed.
        let _ = rustls::crypto::ring::default_provider().install_default();
        let mut server = match &self.context {
            Some(context) => server_of_context(context).await?,
            None => ApiServer::infer().await.map_err(|error| match error {
                // The kubeconfig error is more useful than the in-cluster error.
                LoadError::NotFound { kubeconfig, .. } => {
                    anyhow::anyhow!("load the kubeconfig: {kubeconfig}; {REMEDY}")
                }
                error => error.into(),
            })?,
        };

        let config = &mut server.config;
        config.connect_timeout = Some(CONNECT_TIMEOUT);
        config.read_timeout = Some(RESPONSE_TIMEOUT);
        let address = config.cluster_url.to_string();
        let named = self.namespace.as_deref().or(default_namespace);
        let namespace = named.map_or_else(|| config.default_namespace.clone(), str::to_owned);

        let client = server.clone().client().with_context(|| format!("connect to {address}"))?;
        Ok(Kubernetes { client: client.build(), server, namespace, address })
    }
}

async fn server_of_context(context: &str) -> anyhow::Result<ApiServer> {
    let kubeconfig =
        Kubeconfig::read().map_err(|error| anyhow::anyhow!("load the kubeconfig: {error}; {REMEDY}"))?;
    let known: Vec<&str> = kubeconfig.contexts.iter().map(|known| known.name.as_str()).collect();
    if !known.contains(&context) {
        anyhow::bail!("there is no context {context} in the kubeconfig; there: {}", known.join(", "));
    }

    let server = ApiServer::of_context(kubeconfig, Some(context)).await;
    server.with_context(|| format!("use context {context} of the kubeconfig"))
}

impl Kubernetes {
    /// Returns the name of the one cluster of the namespace.
    ///
    /// # Errors
    /// There is none, or more than one.
    pub async fn only_cluster(&self) -> anyhow::Result<String> {
        let (names, namespace) = (self.names().await?, &self.namespace);
        match names.as_slice() {
            [name] => Ok(name.clone()),
            [] => anyhow::bail!("there is no cluster in namespace {namespace} (-n names another)"),
            names => anyhow::bail!("name one of the clusters in namespace {namespace}: {}", names.join(", ")),
        }
    }

    async fn names(&self) -> anyhow::Result<Vec<String>> {
        let clusters = self.clusters().await?;
        let name = |cluster: &Value| Some(cluster.pointer("/metadata/name")?.as_str()?.to_owned());
        Ok(clusters.iter().filter_map(name).collect())
    }

    /// Returns the pod API without a read timeout, because forwarded connections may be idle indefinitely.
    pub fn pods(&self) -> anyhow::Result<Api<Pod>> {
        let mut server = self.server.clone();
        server.config.read_timeout = None;
        let client = server.client().with_context(|| format!("connect to {}", self.address))?;
        Ok(Api::namespaced(client.build(), &self.namespace))
    }

    /// Returns the clusters of all namespaces, or of this one where the user may see no other.
    pub async fn clusters_where_allowed(&self) -> anyhow::Result<Vec<Value>> {
        let everywhere: Api<DynamicObject> = Api::all_with(self.client.clone(), &clusters());
        match self.list_if_allowed(everywhere, "clusters", &ListParams::default()).await? {
            Some(list) => to_json(&list).context("read a cluster"),
            None => self.clusters().await,
        }
    }

    /// Returns all clusters of the namespace.
    pub async fn clusters(&self) -> anyhow::Result<Vec<Value>> {
        let list = self.api(&clusters()).list(&ListParams::default()).await;
        let list = list.map_err(|error| self.describe_error("list clusters", error))?;
        to_json(&list.items).context("read a cluster")
    }

    /// Fetches a cluster. Returns `None` if it does not exist.
    pub async fn cluster(&self, name: &str) -> anyhow::Result<Option<Value>> {
        match self.api(&clusters()).get(name).await {
            Ok(object) => Ok(Some(serde_json::to_value(object).context("read the cluster")?)),
            // An unknown kind also gives 404, but without a name in the details.
            Err(kube::Error::Api(status)) if status.code == 404 && knows_kind(&status) => Ok(None),
            Err(error) => Err(self.describe_error(&format!("read cluster {name}"), error)),
        }
    }

    /// Fetches a cluster that must exist.
    ///
    /// # Errors
    /// Also fails if it does not exist, and then lists the clusters that do.
    pub async fn require_cluster(&self, name: &str) -> anyhow::Result<Value> {
        match self.cluster(name).await? {
            Some(cluster) => Ok(cluster),
            None => {
                let names = self.names().await?;
                let there = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
                let namespace = &self.namespace;
                anyhow::bail!(
                    "there is no cluster {name} in namespace {namespace}; there: {there} (-n names another)"
                )
            }
        }
    }

    /// Merges annotations into a cluster; `None` removes one.
    pub async fn annotate(&self, name: &str, key: &str, value: Option<&str>) -> anyhow::Result<()> {
        let patch = serde_json::json!({ "metadata": { "annotations": { key: value } } });
        let params = PatchParams { field_manager: Some(MANAGER.to_owned()), ..PatchParams::default() };
        let done = self.api(&clusters()).patch_metadata(name, &params, &Patch::Merge(&patch)).await;
        done.map(|_| ()).map_err(|error| self.describe_error(&format!("annotate cluster {name}"), error))
    }

    /// Merges fields into a cluster's spec; null removes one.
    pub async fn patch_spec(&self, name: &str, spec: &Value) -> anyhow::Result<()> {
        let patch = serde_json::json!({ "spec": spec });
        let params = PatchParams { field_manager: Some(MANAGER.to_owned()), ..PatchParams::default() };
        let done = self.api(&clusters()).patch(name, &params, &Patch::Merge(&patch)).await;
        done.map(|_| ()).map_err(|error| self.describe_error(&format!("edit cluster {name}"), error))
    }

    /// Lists a cluster's owned objects of one kind. Returns `None` if the API server does not know the kind.
    pub async fn owned_objects(&self, kind: Kind, cluster: &str) -> anyhow::Result<Option<Vec<Value>>> {
        let resource = resource(kind.api_version(), kind.as_str(), kind.plural());
        let (api, params) = (self.api(&resource), cluster_selector(cluster));
        // Only the metadata of Secrets is needed.
        let listed = match kind {
            Kind::Secret => api.list_metadata(&params).await.map(|list| to_json(&list.items)),
            _ => api.list(&params).await.map(|list| to_json(&list.items)),
        };
        match listed {
            Ok(objects) => objects.map(Some).context("read an owned object"),
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(None),
            // Only some clusters have these, so the user's RBAC role need not cover them.
            Err(kube::Error::Api(status))
                if status.code == 403 && matches!(kind, Kind::Certificate | Kind::DaemonSet) =>
            {
                Ok(None)
            }
            Err(error) => Err(self.describe_error(&format!("list {}", kind.plural()), error)),
        }
    }

    /// Lists the topics, consumer groups or users of all namespaces, or of this one where the user may see no other.
    pub async fn documents(&self, kind: manifest::documents::Kind) -> anyhow::Result<Vec<Value>> {
        let resource = resource(manifest::API_VERSION, kind.as_str(), &kind.plural());
        let (params, everywhere) = (ListParams::default(), Api::all_with(self.client.clone(), &resource));
        let listed: Vec<DynamicObject> =
            match self.list_if_allowed(everywhere, &resource.plural, &params).await? {
                Some(all) => all,
                None => {
                    let here = self.api(&resource).list(&params).await;
                    here.map_err(|error| self.describe_error(&format!("list {}", resource.plural), error))?
                        .items
                }
            };
        to_json(&listed).context("read a custom resource")
    }

    /// Fetches a container's log as bytes, because a size limit may cut a character in two.
    pub async fn log(&self, namespace: &str, pod: &str, params: &LogParams) -> anyhow::Result<Vec<u8>> {
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), namespace);
        let mut log = Vec::new();
        std::pin::pin!(pods.log_stream(pod, params).await?).read_to_end(&mut log).await?;
        Ok(log)
    }

    /// Fetches the version of the API server.
    pub async fn server_version(&self) -> anyhow::Result<String> {
        Ok(self.client.apiserver_version().await?.git_version)
    }

    /// Returns the uid of an object's controller: `None` if the object does not exist or may not be read, `Some("")` if
    /// it has no controller.
    pub async fn controller_of(&self, reference: &ObjectRef) -> anyhow::Result<Option<String>> {
        let kind = reference.kind;
        let resource = resource(kind.api_version(), kind.as_str(), kind.plural());
        match self.api(&resource).get_metadata(&reference.name).await {
            Ok(object) => {
                let owners = object.metadata.owner_references.unwrap_or_default();
                let owner = owners.into_iter().find(|owner| owner.controller == Some(true));
                Ok(Some(owner.map(|owner| owner.uid).unwrap_or_default()))
            }
            Err(kube::Error::Api(status)) if [403, 404].contains(&status.code) => Ok(None),
            Err(error) => Err(self.describe_error(&format!("read {reference}"), error)),
        }
    }

    /// Lists objects of a built-in kind in the namespace.
    pub async fn list<K>(&self, what: &str, params: &ListParams) -> anyhow::Result<Vec<K>>
    where
        K: BuiltIn<Scope = NamespaceResourceScope>,
    {
        let api: Api<K> = Api::namespaced(self.client.clone(), &self.namespace);
        let listed = api.list(params).await;
        listed.map(|list| list.items).map_err(|error| self.describe_error(&format!("list {what}"), error))
    }

    /// Lists objects cluster-wide. Returns `None` if that is forbidden.
    pub async fn list_everywhere<K>(&self, what: &str, params: &ListParams) -> anyhow::Result<Option<Vec<K>>>
    where
        K: BuiltIn,
    {
        self.list_if_allowed(Api::all(self.client.clone()), what, params).await
    }

    /// Lists objects in all namespaces, or in this one if that is forbidden. Returns an empty list if both are.
    pub async fn list_where_allowed<K>(&self, what: &str, params: &ListParams) -> anyhow::Result<Vec<K>>
    where
        K: BuiltIn<Scope = NamespaceResourceScope>,
    {
        if let Some(all) = self.list_everywhere(what, params).await? {
            return Ok(all);
        }
        let here = Api::namespaced(self.client.clone(), &self.namespace);
        Ok(self.list_if_allowed(here, what, params).await?.unwrap_or_default())
    }

    async fn list_if_allowed<K>(
        &self,
        api: Api<K>,
        what: &str,
        params: &ListParams,
    ) -> anyhow::Result<Option<Vec<K>>>
    where
        K: Clone + DeserializeOwned + Debug,
    {
        match api.list(params).await {
            Ok(list) => Ok(Some(list.items)),
            Err(kube::Error::Api(status)) if [401, 403].contains(&status.code) => Ok(None),
            Err(error) => Err(self.describe_error(&format!("list {what}"), error)),
        }
    }

    fn api(&self, resource: &ApiResource) -> Api<DynamicObject> {
        Api::namespaced_with(self.client.clone(), &self.namespace, resource)
    }

    /// Adds the failed operation and a remedy to an error.
    fn describe_error(&self, what: &str, error: kube::Error) -> anyhow::Error {
        let what = format!("{what} in namespace {}", self.namespace);
        match error {
            kube::Error::Api(status) => {
                let remedy = match status.code {
                    404 => NOT_SERVED,
                    401 | 403 => "the user of this kubeconfig is not authorized (--context names another)",
                    _ => "the API server rejected the request",
                };
                anyhow::anyhow!("{what}: {remedy}: {}", status.message)
            }
            error => {
                let text = format!(
                    "{what}: no response from the API server {} (--context names another)",
                    self.address
                );
                anyhow::Error::new(error).context(text)
            }
        }
    }
}

/// Returns whether a 404 refers to the object's name and not to its kind.
fn knows_kind(status: &kube::core::Status) -> bool {
    status.details.as_ref().is_some_and(|details| !details.name.is_empty())
}

fn clusters() -> ApiResource {
    resource(manifest::API_VERSION, manifest::KIND, "rocketmqclusters")
}

/// Builds the API resource of a kind.
fn resource(api_version: &str, kind: &str, plural: &str) -> ApiResource {
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    ApiResource::from_gvk_with_plural(&GroupVersionKind::gvk(group, version, kind), plural)
}

fn to_json(objects: &[impl serde::Serialize]) -> serde_json::Result<Vec<Value>> {
    objects.iter().map(serde_json::to_value).collect()
}
