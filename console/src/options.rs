//! What a console is started with.

use std::path::PathBuf;
use std::rc::Rc;

use client::routes::Routes;

use crate::Login;
use crate::kubernetes::Kubernetes;

/// The settings of a console.
pub struct Options {
    /// The cluster. Where viewers log in as users, their requests take the same way with their own signatures.
    pub routes: Routes,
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
