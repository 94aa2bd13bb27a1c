//! Events that a local cluster reports to the caller.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use manifest::Role;
use manifest::cluster::status::{ArchiveRole, ArchiveStatus};

/// A change in a local cluster. The events of one member are delivered in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// A member became ready for the first time.
    Ready(Ready),
    /// A member that had died is ready again.
    Restarted(Ready),
    /// A member exited unexpectedly, or did not become ready in time.
    Died {
        member: String,
        /// The exit status, such as `exit status: 1` or `signal: 9 (SIGKILL)`.
        how: String,
        /// The last line of its log, if that may explain the exit.
        last_log_line: Option<String>,
        log: PathBuf,
        restart_in: Duration,
    },
    /// A member exited on request.
    Stopped {
        member: String,
        /// The exit status, if the exit was not clean.
        problem: Option<String>,
    },
    /// A member did not exit in time and was killed.
    Killed { member: String, after: Duration },
    /// The controllers elected a member as the master of its group.
    Elected { member: String, group: String, epoch: i64 },
    /// A broker exited because another cluster has taken over its archive. It starts again as a standby.
    Demoted { member: String },
    /// The state of a broker group's archive has changed, or a long transfer has progressed.
    Archive {
        group: String,
        role: ArchiveRole,
        /// The reason of the condition `Archived`, unless the broker group is simply archiving.
        reason: Option<String>,
        text: String,
    },
    /// An edited manifest was accepted and is being applied.
    EditAccepted,
    /// An edited manifest was rejected. The cluster keeps running unchanged.
    EditRejected { problems: Vec<String> },
    /// A step was taken towards the desired state.
    Step {
        /// The reason, as in a Kubernetes event, such as `DrainStarted`.
        reason: &'static str,
        text: String,
        /// Whether it is part of applying an edited manifest.
        is_of_edit: bool,
    },
    /// The plan is waiting for something. Reported once per wait.
    Waiting {
        /// The reason, as in a Kubernetes condition, such as `ScalingOut`.
        reason: &'static str,
        text: String,
        /// Whether an administrator has to intervene.
        blocked: bool,
        /// Whether an edited manifest waits for it.
        is_of_edit: bool,
    },
    /// An edit is fully applied, and the cluster matches the manifest.
    Converged,
    /// Brokers were changed to match the documents of these topics, groups and users.
    DocumentsApplied { changed: Vec<String> },
    /// A non-fatal notice for the user.
    Note(String),
}

/// The location and state of a cluster's archive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ArchiveSummary {
    /// As brokers get it, so a directory is absolute.
    pub url: String,
    /// Whether the manifest makes this site the primary.
    pub is_primary_site: bool,
    pub status: ArchiveStatus,
}

/// Details of a member that has become ready.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ready {
    pub member: String,
    pub role: Role,
    /// Its role for display: `name server`, `controller`, `master`, `slave`, or `broker` if masters are elected.
    pub role_label: &'static str,
    /// Where clients reach it.
    pub address: SocketAddr,
    /// Where its probes and metrics are.
    pub health: SocketAddr,
    pub pid: u32,
    /// Time from the start of the process to the first successful readiness probe.
    pub took: Duration,
}
