//! State shared by all calls of a proxy.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use daemon::signals::Shutdown;
use frontend::run::Process;
use frontend::slots::Slots;
use frontend::users::Permissions;
use remoting::OnRequest;
use remoting::transfers::Transfers;
use tokio::sync::watch;

use crate::budget::Budget;
use crate::clients::Clients;
use crate::cluster::Cluster;
use crate::metrics::Counters;
use crate::presence::Exchange;
use crate::renew::Renewals;
use crate::sessions::Sessions;
use crate::watches::Watches;
use crate::{Config, relay};

/// Maximum number of calls that wait for their user to be fetched from the brokers.
const MAX_WAITING_LOGINS: usize = 8192;
/// Maximum number of rejections that clients have not read. More than the default number of calls per connection.
const MAX_UNREAD_REJECTIONS: usize = 16_384;

pub struct Proxy {
    pub config: Config,
    pub cluster: Arc<Cluster>,
    pub permissions: Arc<Permissions>,
    pub clients: Arc<Clients>,
    pub presence: Arc<Exchange>,
    pub watches: Arc<Watches>,
    pub sessions: Sessions,
    /// By the address of each master, the last [`Sessions::revision`] that it has confirmed or will not confirm.
    pub settled_revisions: watch::Sender<HashMap<String, u64>>,
    pub renewals: Renewals,
    pub counters: Counters,
    pub connections: Arc<Slots>,
    pub logins: Arc<Budget>,
    pub rejections: Arc<Budget>,
    pub renewing: Arc<Budget>,
    pub bytes: Arc<Budget>,
    /// The half of `bytes` that large responses to receives wait for.
    pub deliveries: Arc<Transfers>,
    pub receives: Arc<Budget>,
    pub streams: Arc<Budget>,
    /// Triggered when clients must disconnect for shutdown.
    pub stopping: Shutdown,
}

impl Proxy {
    pub fn new(config: Config, process: &Process) -> Arc<Proxy> {
        Arc::new_cyclic(|proxy: &Weak<Proxy>| {
            let proxy = proxy.clone();
            let on_request = OnRequest::new(move |request| {
                if let Some(proxy) = proxy.upgrade() {
                    relay::on_request(&proxy, request);
                }
            });
            let (cluster, permissions) = process.clients(&config, Some(on_request));
            let bytes = Budget::new("maxBufferedBytes", config.max_buffered_bytes);
            let clients = Arc::new(Clients::new(bytes.clone()));
            Proxy {
                presence: Arc::new(Exchange::new(cluster.clone(), clients.clone())),
                watches: Arc::new(Watches::new(cluster.clone())),
                clients,
                cluster,
                permissions,
                sessions: Sessions::default(),
                settled_revisions: watch::Sender::default(),
                renewals: Renewals::default(),
                counters: Counters::new(),
                connections: Slots::new(config.max_connections),
                logins: Budget::new("calls that wait for authentication", MAX_WAITING_LOGINS),
                rejections: Budget::new("unread rejections", MAX_UNREAD_REJECTIONS),
                renewing: Budget::new("maxRenewingMessages", config.max_renewing_messages),
                bytes,
                deliveries: Transfers::new(config.max_buffered_bytes / 2, Arc::default()),
                receives: Budget::new("maxWaitingReceives", config.max_waiting_receives),
                streams: Budget::new("maxClients", config.max_clients),
                stopping: Shutdown::new(),
                config,
            }
        })
    }
}
