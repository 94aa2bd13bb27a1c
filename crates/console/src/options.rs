//! What a console is started with.

use std::path::PathBuf;
use std::rc::Rc;

use client::health::Expected;
use client::routes::Routes;
use futures::future::LocalBoxFuture;

use crate::Login;
use crate::kubernetes::Kubernetes;

/// Finds out what should exist of the cluster behind some routes, if anyone knows. Ends within a deadline.
pub type FindExpected = for<'a> fn(&'a Routes) -> LocalBoxFuture<'a, Option<Expected>>;

/// The settings of a console.
pub struct Options {
    /// The cluster. Where viewers log in as users, their requests take the same way with their own signatures.
    pub routes: Routes,
    /// Asks `gantry up`.
    pub expected: FindExpected,
    /// How viewers log in.
    pub login: Login,
    /// Names under which it may be opened, besides `localhost` and IP addresses.
    pub hosts: Vec<String>,
    /// Refuses all changes.
    pub read_only: bool,
    /// Samples the brokers' rates while nobody looks.
    pub sample: bool,
    /// JSON that says which topics and users are owned by documents. The file may be missing.
    pub owners_file: Option<PathBuf>,
    /// The cluster's resource, if it runs on Kubernetes.
    pub kubernetes: Option<Rc<dyn Kubernetes>>,
}
