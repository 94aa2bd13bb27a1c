//! Tracks the broker groups that are unavailable, so that JMS clients continue in the others without waiting each time.

use std::cmp::Reverse;
use std::collections::HashMap;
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
use protocol::properties::java_hash;
use protocol::requests::Fields;
use tokio::time::{Instant, sleep, timeout_at};

const PROBE_INTERVAL: Duration = Duration::from_millis(250);
/// How long producers avoid a broker group that stored nothing, even if its master responds. Its disk may be full.
const AVOID_TIME: Duration = Duration::from_secs(30);

/// Both tables are by broker name, so the size of the cluster bounds them.
pub struct Outages {
    cluster: Arc<Cluster>,
    /// How long a producer waits for its broker group. A change of group loses the order relative to the messages that
    /// are not consumed yet, so this outlasts a failover.
    pub max_wait: Duration,
    unresponsive_since: Mutex<HashMap<String, Instant>>,
    avoided_until: Mutex<HashMap<String, Instant>>,
}

/// A call to one broker group.
pub type Call<'a, T> = BoxFuture<'a, Result<T>>;

impl Outages {
    pub fn new(cluster: &Arc<Cluster>, send_timeout: Duration) -> Arc<Outages> {
        let (unresponsive_since, avoided_until) = Default::default();
        let (cluster, max_wait) = (cluster.clone(), send_timeout / 3);
        Arc::new(Outages { cluster, max_wait, unresponsive_since, avoided_until })
    }

    pub fn is_unresponsive(&self, broker: &str) -> bool {
        self.unresponsive_since.lock().contains_key(broker)
    }

    /// Resolves once a master responds again, or has left the cluster.
    pub async fn wait_for_end(&self, broker: &str) {
        while self.is_unresponsive(broker) {
            sleep(PROBE_INTERVAL).await;
        }
    }

    /// Returns those of `brokers` that respond, or all if none does.
    pub fn prefer_responsive<'a>(&self, mut brokers: Vec<&'a str>) -> Vec<&'a str> {
        let unresponsive = self.unresponsive_since.lock();
        if brokers.iter().any(|broker| !unresponsive.contains_key(*broker)) {
            brokers.retain(|broker| !unresponsive.contains_key(*broker));
        }
        brokers
    }

    /// Records that a master has not responded, and probes it until it does or has left the cluster.
    pub fn on_no_response(self: &Arc<Self>, broker: &str, since: Instant) {
        let mut unresponsive = self.unresponsive_since.lock();
        if !unresponsive.contains_key(broker) {
            unresponsive.insert(broker.to_owned(), since);
            tokio::spawn(self.clone().probe(broker.to_owned()));
        }
    }

    /// Records that a producer has waited for [`Outages::max_wait`] in vain.
    pub fn on_send_timeout(self: &Arc<Self>, broker: &str, since: Instant) {
        self.avoided_until.lock().insert(broker.to_owned(), Instant::now() + AVOID_TIME);
        self.on_no_response(broker, since);
    }

    /// Returns the broker group in which a producer with this key stores its messages now.
    pub fn choose<'a>(&self, brokers: impl Iterator<Item = &'a str>, key: &str) -> Option<&'a str> {
        let (unresponsive, avoided) = (self.unresponsive_since.lock(), self.avoided_until.lock());
        let now = Instant::now();
        brokers.max_by_key(|broker| {
            let is_down = unresponsive.get(*broker).is_some_and(|since| now >= *since + self.max_wait);
            (!is_down, Reverse(avoided.get(*broker).filter(|until| now < **until)), weight(key, broker))
        })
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
            let (started, mut results) = (Instant::now(), Vec::new());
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
            brokers.iter().for_each(|broker| self.on_no_response(broker, started));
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
        self.unresponsive_since.lock().remove(&broker);
    }
}

/// Rendezvous hashing: all gateways choose alike, and a broker group that leaves moves only its own keys. The constants
/// are those of SplitMix64.
pub fn weight(key: &str, broker: &str) -> u64 {
    let hash = u64::from(java_hash(key) as u32) << 32 | u64::from(java_hash(broker) as u32);
    let hash = (hash ^ hash >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let hash = (hash ^ hash >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    hash ^ hash >> 31
}

#[cfg(test)]
mod tests {
    use frontend::cluster::cache::CacheConfig;

    use super::*;

    fn outages() -> Arc<Outages> {
        let caching = CacheConfig { refresh: CALL_TIMEOUT, capacity: 1 };
        Outages::new(&Arc::new(Cluster::new(&[], caching, Default::default())), Duration::from_secs(30))
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_keys_of_an_unavailable_broker_group_move_and_they_return() {
        let outages = outages();
        let choose = |key: usize| outages.choose(["a", "b", "c"].into_iter(), &key.to_string()).unwrap();
        let placement = || Vec::from_iter((0..300).map(choose));
        let before = placement();
        for broker in ["a", "b", "c"] {
            assert!((70..130).contains(&before.iter().filter(|chosen| **chosen == broker).count()));
        }
        outages.on_no_response("b", Instant::now());
        assert_eq!(placement(), before, "a failover moves no key");
        outages.on_send_timeout("b", Instant::now());
        assert!(before.iter().zip(placement()).all(|(old, new)| new != "b" && (*old == "b" || *old == new)));
        sleep(AVOID_TIME).await;
        assert_eq!(placement(), before);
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
