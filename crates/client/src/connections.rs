//! Connection pool with one shared connection per server. Reconnects on demand.

use std::collections::HashMap;
use std::io;
use std::pin::Pin;
use std::sync::Arc;

use parking_lot::Mutex;
use remoting::{CallError, Client, ClientOptions, Signer};

use crate::RequestError;

/// Open connections by address, at most one per server. Clones share the pool.
#[derive(Clone, Default)]
pub struct Connections {
    options: ClientOptions,
    tunnel: Option<Arc<dyn Tunnel>>,
    open: Arc<Mutex<HashMap<String, Client>>>,
}

/// Access to servers whose advertised addresses are not directly reachable.
pub trait Tunnel: Send + Sync {
    /// Opens a tunnel to a server for one connection and returns the address to connect to.
    fn open<'a>(&'a self, addr: &'a str) -> TunnelFuture<'a>;
}

/// Future that resolves to the local address of a tunnel.
pub type TunnelFuture<'a> = Pin<Box<dyn Future<Output = io::Result<String>> + Send + 'a>>;

impl Connections {
    /// Creates an empty pool whose connections use these options.
    pub fn new(options: ClientOptions) -> Self {
        Self { options, ..Self::default() }
    }

    /// Creates an empty pool that connects through a tunnel.
    pub fn with_tunnel(tunnel: Arc<dyn Tunnel>, options: ClientOptions) -> Self {
        Self { options, tunnel: Some(tunnel), ..Self::default() }
    }

    /// Creates an empty pool with the same options and tunnel that signs requests as `user`.
    pub fn signed_by(&self, user: crate::Credentials) -> Self {
        let options = ClientOptions { signer: Signer::new(Some(user)), ..self.options.clone() };
        Self { options, tunnel: self.tunnel.clone(), ..Self::default() }
    }

    /// Returns a pool like this one whose requests fail as soon as a quota rejects them.
    pub(crate) fn without_quota_wait(self) -> Self {
        let options = ClientOptions { quota_wait: std::time::Duration::ZERO, ..self.options };
        Self { options, tunnel: self.tunnel, ..Self::default() }
    }

    /// Returns the request signer that the connections share.
    pub fn signer(&self) -> &Signer {
        &self.options.signer
    }

    /// Connects to `addr` if necessary, and runs `call` with the connection.
    pub async fn call<T, F>(&self, addr: &str, call: impl FnOnce(Client) -> F) -> Result<T, RequestError>
    where
        F: Future<Output = Result<T, RequestError>>,
    {
        call(self.to(addr).await?).await
    }

    /// Returns the connection to `host:port`, connecting if there is none that works.
    ///
    /// # Errors
    /// [`CallError::Connect`]; try another server, or later.
    pub async fn to(&self, addr: &str) -> Result<Client, CallError> {
        if let Some(client) =
            self.open.lock().get(addr).filter(|client| !client.is_lost() && !client.is_outdated())
        {
            return Ok(client.clone());
        }
        let client = match &self.tunnel {
            None => Client::connect(addr, self.options.clone()).await?,
            Some(tunnel) => {
                let local_addr = tunnel.open(addr).await;
                let local_addr =
                    local_addr.map_err(|source| CallError::Connect { addr: addr.to_owned(), source })?;
                Client::connect(&local_addr, self.options.clone()).await?
            }
        };
        let mut open = self.open.lock();
        open.retain(|_, client| !client.is_lost());
        // If two callers connected concurrently, the pool keeps the later connection.
        open.insert(addr.to_owned(), client.clone());
        Ok(client)
    }
}
