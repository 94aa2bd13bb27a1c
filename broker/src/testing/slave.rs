//! Test helpers: a slave or master on an in-memory disk, and a scripted fake master.

use std::path::Path;
use std::sync::Arc;

use client::{Client, ClientOptions};
use remoting::handler::{Handler, HandlerService};
use store::disk::memory::MemoryDisk;
use tokio::sync::watch;

use crate::server::broker::Broker;
use crate::testing::broker;

/// Opens a slave.
pub fn open(dir: &Path, disk: &MemoryDisk) -> Arc<Broker> {
    broker::open(dir, Arc::new(disk.clone()), &[("brokerRole", "SLAVE"), ("brokerId", "1")])
}

/// Opens a master.
pub fn open_master(dir: &Path, disk: &MemoryDisk) -> Arc<Broker> {
    broker::open(dir, Arc::new(disk.clone()), &[])
}

/// Starts a fake master that responds through `master`, and connects to it. It stops when the returned sender is
/// dropped.
pub async fn connect_to(master: impl Handler + 'static) -> (Client, watch::Sender<bool>) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap().to_string();
    let (stop, stopped) = watch::channel(false);
    let service = Arc::new(HandlerService(Arc::new(master)));
    tokio::spawn(remoting::serve(listener, service, remoting::Limits::default(), Arc::default(), stopped));
    (Client::connect(&addr, ClientOptions::default()).await.unwrap(), stop)
}
