//! Tests a server with a low limit on open files. It has its own binary because the limit applies to the whole process.
#![allow(clippy::unwrap_used)]

#[allow(dead_code)]
#[path = "it/support.rs"]
mod support;

use std::fs::File;
use std::sync::atomic::Ordering;

use remoting::Limits;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use support::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_are_refused_and_evicted_before_the_store_runs_out_of_files() {
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: Some(256), maximum }).unwrap();
    let mut store: Vec<File> = (0..150).map(|_| File::open("/dev/null").unwrap()).collect();
    let server = Server::start(Limits { open_files_reserve: 64, ..Limits::default() }).await;

    let mut clients = Vec::new();
    loop {
        let mut client = server.connect().await;
        client.write(&request(ECHO, 1, b"hello")).await;
        if client.read_response().await.is_none() {
            break;
        }
        clients.push(client);
    }
    assert_eq!(server.stats.refused.load(Ordering::Relaxed), 1);
    assert!((5..42).contains(&clients.len()), "{} were let in", clients.len());
    clients[0].echo(2).await;

    // The store uses more than half of the reserve.
    store.extend((0..40).map_while(|_| File::open("/dev/null").ok()));
    until("clients are evicted", || server.observed.closed.load(Ordering::SeqCst) > 0).await;
}
