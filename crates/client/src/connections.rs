//! One connection per server, shared by everyone who talks to it, made anew when it is lost.

use std::collections::HashMap;
use std::io;
use std::pin::Pin;
use std::sync::Arc;

use parking_lot::Mutex;
use remoting::{CallError, Client, ClientOptions, Signer};

/// Open connections by address; clones share them. There are as many as a cluster has servers.
#[derive(Clone, Default)]
pub struct Connections {
    options: ClientOptions,
    way: Option<Arc<dyn Way>>,
    open: Arc<Mutex<HashMap<String, Client>>>,
}

/// How servers are reached from where their own addresses lead nowhere.
pub trait Way: Send + Sync {
    /// Opens a way to a server, for one connection, and returns the address at which it begins.
    fn open<'a>(&'a self, addr: &'a str) -> Opened<'a>;
}

/// What comes of opening a way.
pub type Opened<'a> = Pin<Box<dyn Future<Output = io::Result<String>> + Send + 'a>>;

impl Connections {
    /// Creates an empty set whose connections will have these options.
    pub fn new(options: ClientOptions) -> Self {
        Self { options, ..Self::default() }
    }

    /// Creates an empty set whose connections go another way than straight to the address.
    pub fn by(way: Arc<dyn Way>, options: ClientOptions) -> Self {
        Self { options, way: Some(way), ..Self::default() }
    }

    /// Creates an empty set that goes the same way and signs as another user.
    pub fn signed_by(&self, user: crate::Credentials) -> Self {
        let options = ClientOptions { signer: Signer::new(Some(user)), ..self.options.clone() };
        Self { options, way: self.way.clone(), ..Self::default() }
    }

    /// Returns what signs the requests of all these connections.
    pub fn signer(&self) -> &Signer {
        &self.options.signer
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
        let client = match &self.way {
            None => Client::connect(addr, self.options.clone()).await?,
            Some(way) => {
                let begins = way.open(addr).await;
                let begins = begins.map_err(|source| CallError::Connect { addr: addr.to_owned(), source })?;
                Client::connect(&begins, self.options.clone()).await?
            }
        };
        let mut open = self.open.lock();
        open.retain(|_, client| !client.is_lost());
        // Of two that connected at once, the later one's connection stays.
        open.insert(addr.to_owned(), client.clone());
        Ok(client)
    }
}
