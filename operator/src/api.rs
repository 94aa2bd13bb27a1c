//! The API server client, with request counting and timeouts, and the API resource of each kind that the operator uses.

use std::time::Duration;

use kube::api::{ApiResource, DynamicObject, GroupVersionKind, ListParams, TypeMeta};
use kube::{Api, Client};
use kubeconfig::ApiServer;
use planner::object::Kind;

use crate::metrics::Counters;

/// Timeout for every read except watches.
pub const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for writes. An unreachable webhook with `failurePolicy: Ignore` delays each by up to 30 s, and the API server
/// ends a write itself after 34 s.
pub const WRITE_TIMEOUT: Duration = Duration::from_secs(40);
/// Timeout for connecting to the API server.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Field managers, one for each type of write.
pub const CLUSTER_MANAGER: &str = "gantry-operator/cluster";
pub const CHILD_MANAGER: &str = "gantry-operator/role";
pub const STATUS_MANAGER: &str = "gantry-operator/status";

/// The kinds of the Prometheus operator.
pub const MONITORS: [Kind; 2] = [Kind::PodMonitor, Kind::PrometheusRule];

/// The clients for the API server. Both count their requests.
#[derive(Clone)]
pub struct Clients {
    /// Repeats a request that the API server rejects as overloaded.
    pub retrying: Client,
    /// Sends each request once. For an eviction, status 429 is the disruption budget's answer.
    pub evictions: Client,
}

impl Clients {
    /// Creates the clients.
    ///
    /// # Errors
    /// The configuration cannot be used.
    pub fn new(server: ApiServer, counters: Counters) -> Result<Clients, kube::Error> {
        let mut without_retries = server.clone();
        without_retries.config.default_retry = false;
        Ok(Clients {
            retrying: client(server, counters.clone())?,
            evictions: client(without_retries, counters)?,
        })
    }
}

fn client(mut server: ApiServer, counters: Counters) -> Result<Client, kube::Error> {
    server.config.connect_timeout = Some(CONNECT_TIMEOUT);
    let count = tower::util::MapRequestLayer::new(move |request: http::Request<kube::client::Body>| {
        counters.request(request.method().as_str(), request.uri());
        request
    });
    Ok(server.client()?.with_layer(&count).build())
}

/// Returns the child resource kinds. Those of the Prometheus operator and cert-manager are included only if enabled.
pub fn kinds(monitoring: bool, certificates: bool) -> impl Iterator<Item = Kind> {
    let kinds = Kind::ALL.into_iter().filter(move |kind| monitoring || !MONITORS.contains(kind));
    kinds.filter(move |kind| certificates || *kind != Kind::Certificate)
}

/// Returns the API resource of a child resource kind.
pub fn resource(kind: Kind) -> ApiResource {
    api_resource(kind.api_version(), kind.as_str(), kind.plural())
}

pub fn clusters() -> ApiResource {
    api_resource(manifest::API_VERSION, manifest::KIND, "rocketmqclusters")
}

pub fn documents(kind: manifest::documents::Kind) -> ApiResource {
    api_resource(manifest::API_VERSION, kind.as_str(), &kind.plural())
}

pub fn namespaces() -> ApiResource {
    api_resource("v1", "Namespace", "namespaces")
}

pub fn pods() -> ApiResource {
    api_resource("v1", "Pod", "pods")
}

pub fn claims() -> ApiResource {
    api_resource("v1", "PersistentVolumeClaim", "persistentvolumeclaims")
}

pub fn nodes() -> ApiResource {
    api_resource("v1", "Node", "nodes")
}

pub fn storage_classes() -> ApiResource {
    api_resource("storage.k8s.io/v1", "StorageClass", "storageclasses")
}

fn api_resource(api_version: &str, kind: &str, plural: &str) -> ApiResource {
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    ApiResource::from_gvk_with_plural(&GroupVersionKind::gvk(group, version, kind), plural)
}

/// Returns the API for one kind, in one namespace or in all namespaces.
pub fn objects(client: &Client, resource: &ApiResource, namespace: Option<&str>) -> Api<DynamicObject> {
    match namespace {
        Some(namespace) => Api::namespaced_with(client.clone(), namespace, resource),
        None => Api::all_with(client.clone(), resource),
    }
}

/// Sets `apiVersion` and `kind`, which list responses omit from their items.
pub fn typed(object: DynamicObject, resource: &ApiResource) -> DynamicObject {
    let types = TypeMeta { api_version: resource.api_version.clone(), kind: resource.kind.clone() };
    DynamicObject { types: Some(types), ..object }
}

/// Returns whether these third-party kinds are installed and readable in `namespace` (`None` for all namespaces).
/// Called once at startup.
///
/// # Errors
/// The API server request failed.
pub async fn has_kinds(
    client: &Client,
    kinds: &[Kind],
    namespace: Option<&str>,
) -> Result<bool, kube::Error> {
    for &kind in kinds {
        let one = ListParams::default().limit(1);
        match objects(client, &resource(kind), namespace).list(&one).await {
            Ok(_) => {}
            Err(kube::Error::Api(status)) if status.code == 404 => return Ok(false),
            Err(kube::Error::Api(status)) if status.code == 403 => {
                tracing::info!("not creating {kind} objects, no permission to list them: {}", status.message);
                return Ok(false);
            }
            Err(error) => return Err(error),
        }
    }

    Ok(true)
}
