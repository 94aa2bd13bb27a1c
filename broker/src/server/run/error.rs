//! The errors that end a broker.

use std::io;

use daemon::addresses::BindError;
use daemon::tls;
use store::OpenError;

use crate::cluster::identity::IdentityError;
use crate::server::broker;

/// Reason why a broker failed to start or stopped running.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// A port cannot be used.
    #[error(transparent)]
    Bind(#[from] BindError),
    /// The TLS settings cannot be used.
    #[error(transparent)]
    Tls(#[from] tls::StartError),
    /// No address that clients could use is known.
    #[error(
        "the address of this broker is not known: {0}; correct namesrvAddr, or set brokerIP1 to an IP address"
    )]
    Address(io::Error),
    /// The broker registers nowhere. This stops it only if it also does not know its own address.
    #[error(
        "no name server is configured, so clients cannot find this broker; pass -n HOST:PORT, or set NAMESRV_ADDR or the setting namesrvAddr"
    )]
    NoNameServer,
    /// The store cannot be opened.
    #[error("open the store {dir}: {source}")]
    Open {
        /// The store directory.
        dir: String,
        /// The underlying error.
        source: OpenError,
    },
    /// The changes in the log cannot be applied to the tables.
    #[error("apply the changes of topics, groups and offsets that are in the log: {0}")]
    Recover(io::Error),
    /// The scheduled, half and in-flight messages of a Java master cannot be taken over.
    #[error("take over from the Java master: {0}")]
    Takeover(io::Error),
    /// The store cannot be started.
    #[error("start the store: {0}")]
    Start(io::Error),
    /// The store directory does not belong to this broker.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The broker cannot be built on its store.
    #[error(transparent)]
    Load(#[from] broker::OpenError),
    /// The store failed, and the state on disk is unknown.
    #[error("the store failed: {0}")]
    Store(String),
    /// This cluster is no longer the primary. The next start follows the archive.
    #[error("{0}; restart this broker, which then follows the archive as a standby")]
    Demoted(String),
}
