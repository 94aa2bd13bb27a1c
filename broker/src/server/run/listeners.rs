//! The listening sockets of a broker.

use daemon::addresses::{bind, bind_optional};
use futures::future::BoxFuture;
use tokio::net::TcpListener;

use super::error::RunError;
use crate::base::settings::config::Config;

/// All listening sockets of a broker.
pub struct Listeners {
    /// For clients.
    pub remoting: TcpListener,
    /// For clients that use the VIP channel, at `listenPort` minus 2.
    pub fast: TcpListener,
    /// For replication. A slave opens it when it becomes the master.
    pub ha: Option<TcpListener>,
    /// For probes and metrics.
    pub http: Option<TcpListener>,
    /// For the admin API, which the operator uses.
    pub admin: Option<TcpListener>,
}

impl Listeners {
    /// Binds the configured ports.
    ///
    /// # Errors
    /// [`RunError::Bind`] with address and setting.
    pub async fn bind(config: &Config) -> Result<Self, RunError> {
        let AdminListeners { http, admin } = AdminListeners::bind(config).await?;
        let Sockets { clients: [remoting, fast], slaves: ha } = Sockets::bind(config).await?;
        Ok(Self { remoting, fast, ha, http, admin })
    }
}

/// The sockets that are served from process start, before the broker exists.
pub struct AdminListeners {
    /// For probes and metrics.
    pub http: Option<TcpListener>,
    /// For the admin API, which the operator uses.
    pub admin: Option<TcpListener>,
}

impl AdminListeners {
    /// Binds the configured health and admin ports.
    ///
    /// # Errors
    /// [`RunError::Bind`] with address and setting.
    pub async fn bind(config: &Config) -> Result<Self, RunError> {
        Ok(Self {
            http: bind_optional(config.bind_address, config.health_port, "healthPort").await?,
            admin: bind_optional(config.bind_address, config.admin_port, "adminPort").await?,
        })
    }
}

/// Opens a broker's [`Sockets`] once its settings are known.
pub type OpenSockets = Box<dyn FnOnce(&Config) -> BoxFuture<'_, Result<Sockets, RunError>> + Send>;

/// The sockets that are served while the broker is up.
pub struct Sockets {
    /// For clients: `listenPort` and `listenPort` minus 2.
    pub clients: [TcpListener; 2],
    /// For replication. A slave opens it when it becomes the master.
    pub slaves: Option<TcpListener>,
}

impl Sockets {
    /// Binds the configured client and replication ports.
    ///
    /// # Errors
    /// [`RunError::Bind`] with address and setting.
    pub async fn bind(config: &Config) -> Result<Self, RunError> {
        let remoting = bind(config.bind_address, config.listen_port, "listenPort").await?;
        let fast = bind(config.bind_address, config.listen_port - 2, "listenPort minus 2").await?;
        Self::with_clients(config, [remoting, fast]).await
    }

    /// Binds the replication port, given client ports that are already open.
    ///
    /// # Errors
    /// [`RunError::Bind`] with address and setting.
    pub async fn with_clients(config: &Config, clients: [TcpListener; 2]) -> Result<Self, RunError> {
        let slaves = if config.live.is_slave() && !config.live.elected {
            // Opened on promotion. Until then, another broker on this machine may be using the port.
            None
        } else {
            Some(bind(config.bind_address, config.ha.listen_port, "haListenPort").await?)
        };
        Ok(Self { clients, slaves })
    }
}
