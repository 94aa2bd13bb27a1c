//! A proxy with 128 MiB.

use ::proxy::grpc::client::Channel;
use ::proxy::v2::Code;
use testkit::wait::until;
use tests::cgroup::Cgroup;
use tests::cluster::Cluster;
use tests::options::Options;
use tests::proxy::Proxy;
use tokio::task::JoinSet;

use super::*;
use crate::frontends::fixture::{consume, receive_request};

fn start() -> (Cgroup, Proxy, Cluster) {
    let config = [("mappedFileSizeCommitLog", "67108864")];
    let cluster = Cluster::start("small", &Options { config: &config, ..Options::default() });
    until("a master", || cluster.routed_master(0));
    store(&cluster.broker(0), "t", 100);

    let proxy =
        Proxy::start(&cluster.name_server(0), &[("grpcClientConsumerMinLongPollingTimeoutMillis", "0")]);
    (proxy.restart_with_memory(FRONTEND_LIMIT), proxy, cluster)
}

/// Returns the connection of a consumer whose group has started, and has no message to receive.
pub async fn idle_consumer(proxy: &Proxy, group: &str) -> Channel {
    let channel = Channel::connect(&proxy.addr(), group).await.unwrap();
    while consume(&channel, group, Duration::ZERO).await != Err(Code::MessageNotFound) {}
    channel
}

#[tokio::test(flavor = "multi_thread")]
async fn every_grpc_consumer_that_reads_gets_a_large_message() {
    let (cgroup, proxy, cluster) = start();
    let wait = Duration::from_secs(20);

    // Their responses are never read, so HTTP/2 flow control stops them.
    let mut stalled = JoinSet::new();
    for group in (0..8).map(|number| format!("stalled{number}")) {
        let channel = idle_consumer(&proxy, &group).await;
        stalled.spawn(async move {
            (channel.start("ReceiveMessage", receive_request(&group, wait)).await, channel)
        });
    }
    let mut consumers = JoinSet::new();
    for group in (0..60).map(|number| format!("g{number}")) {
        let channel = idle_consumer(&proxy, &group).await;
        consumers.spawn(async move {
            loop {
                match consume(&channel, &group, wait).await {
                    Err(Code::MessageNotFound) => {}
                    result => return result,
                }
            }
        });
    }

    store(&cluster.broker(0), "t", LARGE);
    let mut unserved = 0;
    while let Some(result) = tokio::time::timeout(LOAD_TIMEOUT, consumers.join_next()).await.unwrap() {
        unserved += usize::from(!matches!(result, Ok(Ok(LARGE))));
    }

    cgroup.assert_within_limit("60 receives, and 8 stalled ones");
    assert_eq!(unserved, 0);
}

#[test]
fn every_remoting_consumer_gets_a_large_message() {
    let (cgroup, proxy, cluster) = start();
    let queue = Queue { addr: &proxy.remoting_addr(), broker: "small-broker-0", topic: "t" };

    let consumers = queue.pulling(100, 1);
    store(&cluster.broker(0), "t", LARGE);
    let unserved = count_unserved(consumers, LARGE);

    cgroup.assert_within_limit("100 pulls");
    assert_eq!(unserved, 0);
}
