//! Tracks the broker groups that are unavailable, so that JMS consumers start in the others without waiting each time.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use frontend::cluster::server::Request;
use frontend::cluster::{CALL_TIMEOUT, Cluster, HEDGE_DELAY};
use frontend::error::{Code, ResponseError, Result};
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use protocol::codes::RequestCode;
use protocol::names::AUTO_CREATE_TOPIC;
use protocol::requests::Fields;
use tokio::time::{Instant, sleep, timeout_at};

const PROBE_INTERVAL: Duration = Duration::from_millis(250);

pub struct Outages {
    cluster: Arc<Cluster>,
    /// Broker names, so the size of the cluster bounds it.
    unresponsive: Mutex<HashSet<String>>,
}

/// A call to one broker group.
pub type Call<'a, T> = BoxFuture<'a, Result<T>>;

impl Outages {
    pub fn new(cluster: &Arc<Cluster>) -> Arc<Outages> {
        Arc::new(Outages { cluster: cluster.clone(), unresponsive: Mutex::default() })
    }

    pub fn is_unresponsive(&self, broker: &str) -> bool {
        self.unresponsive.lock().contains(broker)
    }

    /// Returns those of `brokers` that respond, or all if none does.
    pub fn prefer_responsive<'a>(&self, mut brokers: Vec<&'a str>) -> Vec<&'a str> {
        let unresponsive = self.unresponsive.lock();
        if brokers.iter().any(|broker| !unresponsive.contains(*broker)) {
            brokers.retain(|broker| !unresponsive.contains(*broker));
        }
        brokers
    }

    /// Records that a master has not responded, and probes it until it does or has left the cluster.
    pub fn on_no_response(self: &Arc<Self>, broker: &str) {
        if self.unresponsive.lock().insert(broker.to_owned()) {
            tokio::spawn(self.clone().probe(broker.to_owned()));
        }
    }

    /// Calls broker groups concurrently and returns the results of those that respond. Once one has succeeded, the
    /// others have [`CALL_TIMEOUT`] before their calls are cancelled.
    ///
    /// # Errors
    /// The first error response, or a timeout if no broker group responds.
    pub fn call_available<'a, T: Send + 'a>(
        self: &'a Arc<Self>,
        mut brokers: Vec<&'a str>,
        call: impl Fn(&'a str) -> Call<'a, T>,
    ) -> Call<'a, Vec<(&'a str, T)>> {
        let mut calls = FuturesUnordered::new();
        for broker in brokers.iter().copied() {
            let call = call(broker);
            calls.push(async move { (broker, call.await) });
        }
        Box::pin(async move {
            let mut results = Vec::new();
            let (mut succeeded_at, mut failure) = (None, None::<ResponseError>);
            loop {
                let is_expected = brokers.iter().any(|broker| !self.is_unresponsive(broker));
                let grace = if is_expected { CALL_TIMEOUT } else { HEDGE_DELAY };
                let next = match succeeded_at {
                    Some(at) => timeout_at(at + grace, calls.next()).await.ok().flatten(),
                    None => calls.next().await,
                };
                match next {
                    Some((broker, Ok(result))) => {
                        succeeded_at.get_or_insert_with(Instant::now);
                        brokers.retain(|pending| *pending != broker);
                        results.push((broker, result));
                    }
                    Some((_, Err(error))) if error.code == Code::ProxyTimeout => failure = Some(error),
                    Some((_, Err(error))) => return Err(error),
                    None => break,
                }
            }
            brokers.iter().for_each(|broker| self.on_no_response(broker));
            failure.filter(|_| results.is_empty()).map_or(Ok(results), Err)
        })
    }

    async fn probe(self: Arc<Self>, broker: String) {
        let fields = Fields(&[("topic", AUTO_CREATE_TOPIC)]);
        while let Some(master) = self.cluster.master(&broker) {
            let request = Request::new(RequestCode::GET_TOPIC_CONFIG, &fields);
            if master.call(request, Instant::now() + CALL_TIMEOUT).await.is_ok() {
                break;
            }
            sleep(PROBE_INTERVAL).await;
        }
        self.unresponsive.lock().remove(&broker);
    }
}

#[cfg(test)]
mod tests {
    use frontend::cluster::cache::CacheConfig;

    use super::*;

    fn outages() -> Arc<Outages> {
        let caching = CacheConfig { refresh: CALL_TIMEOUT, capacity: 1 };
        Outages::new(&Arc::new(Cluster::new(&[], caching, Default::default())))
    }

    #[tokio::test(start_paused = true)]
    async fn calls_wait_for_the_first_success_and_briefly_for_the_rest() {
        let (outages, started) = (outages(), Instant::now());
        let call = |broker| -> Call<'_, ()> {
            Box::pin(async move {
                sleep(Duration::from_secs(if broker == "slow" { 20 } else { 3600 })).await;
                Ok(())
            })
        };
        assert_eq!(outages.call_available(vec!["frozen", "slow"], call).await, Ok(vec![("slow", ())]));
        assert_eq!(started.elapsed(), Duration::from_secs(20) + CALL_TIMEOUT);
        assert_eq!(outages.prefer_responsive(vec!["frozen", "slow"]), ["slow"]);
        assert_eq!(outages.prefer_responsive(vec!["frozen"]), ["frozen"]);
    }
}
