//! Stubs for `api.rs` and `forward.rs` in builds without the `kubernetes` feature, which `make run` uses to compile
//! faster. All commands exist, and those that need an API server explain how to get a full build.

use std::convert::Infallible;

use kube::core::params::ListParams;
use kube::core::subresource::LogParams;
use planner::object::{Kind, ObjectRef};
use serde_json::Value;

use super::KubeOptions;

/// An API server client that cannot be constructed.
pub struct Kubernetes {
    pub namespace: String,
    never: Infallible,
}

impl KubeOptions {
    /// Always fails, explaining how to build with Kubernetes support.
    pub(super) async fn load(&self, _default_namespace: Option<&str>) -> anyhow::Result<Kubernetes> {
        anyhow::bail!(
            "this gantry was built without the feature `kubernetes`; build it with `cargo install --locked --path cli`"
        )
    }
}

#[rustfmt::skip]
impl Kubernetes {
    pub async fn only_cluster(&self) -> anyhow::Result<String> { match self.never {} }
    pub async fn clusters_where_allowed(&self) -> anyhow::Result<Vec<Value>> { match self.never {} }
    pub async fn clusters(&self) -> anyhow::Result<Vec<Value>> { match self.never {} }
    pub async fn cluster(&self, _: &str) -> anyhow::Result<Option<Value>> { match self.never {} }
    pub async fn require_cluster(&self, _: &str) -> anyhow::Result<Value> { match self.never {} }
    pub async fn annotate(&self, _: &str, _: &str, _: Option<&str>) -> anyhow::Result<()> { match self.never {} }
    pub async fn patch_spec(&self, _: &str, _: &Value) -> anyhow::Result<()> { match self.never {} }
    pub async fn owned_objects(&self, _: Kind, _: &str) -> anyhow::Result<Option<Vec<Value>>> { match self.never {} }
    pub async fn documents(&self, _: manifest::documents::Kind) -> anyhow::Result<Vec<Value>> { match self.never {} }
    pub async fn log(&self, _: &str, _: &str, _: &LogParams) -> anyhow::Result<Vec<u8>> { match self.never {} }
    pub async fn server_version(&self) -> anyhow::Result<String> { match self.never {} }
    pub async fn controller_of(&self, _: &ObjectRef) -> anyhow::Result<Option<String>> { match self.never {} }
    pub async fn list<K>(&self, _: &str, _: &ListParams) -> anyhow::Result<Vec<K>> { match self.never {} }
    pub async fn list_everywhere<K>(&self, _: &str, _: &ListParams) -> anyhow::Result<Option<Vec<K>>> { match self.never {} }
    pub async fn list_where_allowed<K>(&self, _: &str, _: &ListParams) -> anyhow::Result<Vec<K>> { match self.never {} }
}

pub mod forward {
    use client::ClientOptions;
    use client::routes::Routes;

    use super::Kubernetes;

    pub async fn serve(kubernetes: Kubernetes, _: &str, _: std::net::SocketAddr) -> anyhow::Result<()> {
        match kubernetes.never {}
    }

    pub async fn routes(kubernetes: Kubernetes, _: &str, _: ClientOptions) -> anyhow::Result<Routes> {
        match kubernetes.never {}
    }
}
