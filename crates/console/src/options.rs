//! Console settings.

use std::path::PathBuf;
use std::rc::Rc;

use admin::health::Expected;
use client::routes::Routes;
use futures::future::LocalBoxFuture;
use manifest::cluster::ClusterStatus;

use crate::kubernetes::Kubernetes;
use crate::{Login, TrustedHeader};

/// Looks up the cluster that the routes point to, if `gantry up` runs it. Completes within a deadline.
pub type FindLocal = for<'a> fn(&'a Routes) -> LocalBoxFuture<'a, Option<LocalCluster>>;

/// A cluster as `gantry up` reports it.
pub struct LocalCluster {
    pub name: String,
    pub status: ClusterStatus,
    /// The brokers and problems that `status` implies.
    pub expected: Expected,
}

/// The settings of a console.
pub struct Options {
    /// Routes to the cluster. Viewers who log in as users share these routes but sign with their own credentials.
    pub routes: Routes,
    /// Queries `gantry up`.
    pub find_local: FindLocal,
    /// How viewers log in.
    pub login: Login,
    /// Lets an authenticating proxy name the viewer. Requests without its header use `login`.
    pub trusted_header: Option<TrustedHeader>,
    /// Allowed host names, besides `localhost` and IP addresses.
    pub hosts: Vec<String>,
    /// Rejects all changes.
    pub read_only: bool,
    /// Samples the brokers' rates even while no page is open.
    pub sample: bool,
    /// A JSON file that lists the topics, consumer groups and users managed by custom resources. The file may be
    /// missing.
    pub owners_file: Option<PathBuf>,
    /// The cluster's resource, if it runs on Kubernetes.
    pub kubernetes: Option<Rc<dyn Kubernetes>>,
}
