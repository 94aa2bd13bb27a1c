//! What stands for `api.rs` and `forward.rs` where the command is compiled without them, as `make run` does to be ready
//! sooner. Every command is there, and one that needs an API server says how to get one that can.

use std::convert::Infallible;

use kube::core::params::ListParams;
use planner::object::{Kind, ObjectRef};
use serde_json::Value;

use super::Place;

/// An API server that nobody can have.
pub struct Kubernetes {
    pub namespace: String,
    never: Infallible,
}

impl Place {
    /// Says how to get a command that can.
    pub async fn kubernetes(&self, _usual: Option<&str>) -> anyhow::Result<Kubernetes> {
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
    pub async fn the_cluster(&self, _: &str) -> anyhow::Result<Value> { match self.never {} }
    pub async fn annotate(&self, _: &str, _: &str, _: Option<&str>) -> anyhow::Result<()> { match self.never {} }
    pub async fn patch_spec(&self, _: &str, _: &Value) -> anyhow::Result<()> { match self.never {} }
    pub async fn children(&self, _: Kind, _: &str) -> anyhow::Result<Option<Vec<Value>>> { match self.never {} }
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
