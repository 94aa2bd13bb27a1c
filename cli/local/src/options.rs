//! Options and timeouts for running a cluster on this machine.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use manifest::documents::Documents;

use crate::exposure::Exposure;
use crate::restart::RestartPolicy;

/// Where and how a cluster runs on this machine.
#[derive(Debug, Clone)]
pub struct LocalOptions {
    /// Directory for data and logs, which is created if missing and persists across runs. `None` uses a temporary
    /// directory that is removed when the cluster stops cleanly.
    pub data: Option<PathBuf>,
    /// Offset added to every port, from 0 to 48000. Allows several clusters, or other software on RocketMQ's ports.
    pub port_offset: u16,
    /// How other machines reach the cluster. `None` serves only the loopback interface.
    pub exposure: Option<Exposure>,
    /// Directories that provide the Secrets that the manifest refers to, by name. Each file is a key.
    pub secrets: BTreeMap<String, PathBuf>,
    /// The absolute directory that relative `file://` URLs in the manifest start from. Default: the data directory.
    pub base_dir: Option<PathBuf>,
    /// The initial topics, groups, users and Secrets. A directory in `secrets` overrides a Secret of the same name.
    pub documents: Documents,
    /// The command each member runs as: `<gantry_bin> member <role> ...`.
    pub gantry_bin: PathBuf,
    /// Whether the web console is served, by `<gantry_bin> console`.
    pub console: bool,
    pub restart: RestartPolicy,
    /// How long a member may take from start to ready; recovering a large store takes seconds. A slave that is still
    /// catching up after this keeps running, and the cluster counts as ready without it.
    pub ready_timeout: Duration,
    /// Delay before reporting why a member is not ready yet.
    pub report_after: Duration,
    /// How long a broker, a proxy or a gateway may take to stop before it is killed.
    pub broker_stop_timeout: Duration,
    /// How long a name server or a controller may take to stop before it is killed.
    pub name_server_stop_timeout: Duration,
}

impl LocalOptions {
    /// Returns the default options for members that run as `gantry_bin`.
    pub fn new(gantry_bin: PathBuf) -> Self {
        LocalOptions {
            data: None,
            port_offset: 0,
            exposure: None,
            secrets: BTreeMap::new(),
            base_dir: None,
            documents: Documents::default(),
            gantry_bin,
            console: false,
            restart: RestartPolicy::default(),
            ready_timeout: Duration::from_secs(120),
            report_after: Duration::from_secs(10),
            broker_stop_timeout: Duration::from_secs(30),
            name_server_stop_timeout: Duration::from_secs(10),
        }
    }
}

/// The environment variables of `gantry up`.
pub mod variables {
    pub const ADVERTISE: &str = "GANTRY_ADVERTISE";
    pub const BIND: &str = "GANTRY_BIND";
    pub const DATA: &str = "GANTRY_DATA";
    pub const MAPPED_PORTS: &str = "GANTRY_MAPPED_PORTS";
    /// Set by the development image, whose container limits who reaches the cluster.
    pub const IN_DEVELOPMENT_IMAGE: &str = "GANTRY_IN_DEVELOPMENT_IMAGE";
    pub const ALL: [&str; 5] = [ADVERTISE, BIND, DATA, IN_DEVELOPMENT_IMAGE, MAPPED_PORTS];
}
