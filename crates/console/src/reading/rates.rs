//! Queries for the rates of consumer groups.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use admin::groups::rates::{Rates, rates};
use admin::groups::{GroupDescription, Summary};
use futures::{StreamExt, stream};
use protocol::bodies::heartbeat::MessageModel;
use tokio::time::timeout;

use super::{Cluster, Reader, VALUE_TTL};
use crate::problem::{Problem, Result};
use crate::text::{Text, t};

/// Consumer groups whose rates a list reads. Each costs every broker group one request, and up to two more per topic.
const MAX_RATED_GROUPS: usize = 100;
/// Consumer groups whose rates are read at the same time.
const MAX_CONCURRENT_RATES: usize = 8;
/// Time that a list waits for all its rates.
const RATES_TIMEOUT: Duration = Duration::from_secs(10);

/// The rates that could be read, by consumer group, and the reasons why others could not.
type ListedRates = (BTreeMap<String, Rates>, Vec<Text>);

impl Reader {
    pub(super) async fn list_rates(&self, cluster: &Cluster, all: &BTreeMap<String, Summary>) -> ListedRates {
        read_each(all, async |name, topics| self.read_rates(cluster, name, topics).await).await
    }

    pub async fn rates(&self, name: &str, group: &GroupDescription) -> Result<Rc<Rates>> {
        let topics = group.queues.iter().map(|(at, _)| at.topic.clone()).collect();
        let cluster = self.cluster().await?;
        self.cached("rates", name, VALUE_TTL, self.read_rates(&cluster, name, &topics)).await
    }

    async fn read_rates(&self, cluster: &Cluster, name: &str, topics: &BTreeSet<String>) -> Result<Rates> {
        let mut sum = Rates::default();
        for broker in &cluster.brokers {
            let request = |client| async move { rates(&client, name, topics).await };
            sum += broker.call(self.connections(), "read rates", request).await.map_err(|error| {
                Problem::from(error).explain_denial(t!(
                    "the rates of consumer groups need the {action} permission on the cluster",
                    "查看消费 TPS 和失败率需要集群的 {action} 权限",
                    action = "Get"
                ))
            })?;
        }
        Ok(sum)
    }
}

/// Reads the rates of the consumer groups that have clustering consumers, those with the highest lag first.
async fn read_each(
    all: &BTreeMap<String, Summary>,
    read: impl AsyncFn(&str, &BTreeSet<String>) -> Result<Rates>,
) -> ListedRates {
    let mut online =
        Vec::from_iter(all.iter().filter(|(_, group)| group.message_model == Some(MessageModel::Clustering)));
    online.sort_by_key(|(_, group)| Reverse(group.lag));
    let too_many = (online.len() > MAX_RATED_GROUPS).then(|| {
        t!(
            "rates are shown for the {MAX_RATED_GROUPS} of {count} online consumer groups with the highest lag; open a consumer group to see its rates",
            "{count} 个在线消费者组中，只显示堆积最多的 {MAX_RATED_GROUPS} 个的消费 TPS 和失败率；其余请打开对应的消费者组查看",
            count = online.len()
        )
    });
    let mut results = stream::iter(online.into_iter().take(MAX_RATED_GROUPS))
        .map(async |(name, group)| (name, read(name, &group.topics).await))
        .buffer_unordered(MAX_CONCURRENT_RATES);
    let (mut rates, mut failure) = (BTreeMap::new(), None);
    let collect = async {
        while let Some((name, result)) = results.next().await {
            match result {
                Ok(read) => _ = rates.insert(name.clone(), read),
                Err(problem) => {
                    // The permission is on the cluster, so every other request would be denied too.
                    let is_denied = problem.is_forbidden();
                    failure = Some(problem.text);
                    if is_denied {
                        break;
                    }
                }
            }
        }
    };
    let too_slow = timeout(RATES_TIMEOUT, collect).await.err().map(|_| {
        t!(
            "the rates of some consumer groups were not read within {RATES_TIMEOUT:?}",
            "部分消费者组的消费 TPS 和失败率未能在 {RATES_TIMEOUT:?} 内读取"
        )
    });
    (rates, [too_many, failure, too_slow].into_iter().flatten().collect())
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// Returns online consumer groups, each named after its lag.
    fn online(count: usize) -> BTreeMap<String, Summary> {
        let group =
            |lag| Summary { lag, message_model: Some(MessageModel::Clustering), ..Summary::default() };
        (0..).take(count).map(|lag: i64| (lag.to_string(), group(lag))).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn failed_and_hanging_requests_leave_the_other_rates() {
        let (rates, warnings) = read_each(&online(4), async |name, _| match name {
            "3" => Err(Problem::upstream(Text::verbatim("no response"))),
            "1" => std::future::pending().await,
            _ => Ok(Rates::default()),
        })
        .await;
        assert_eq!(Vec::from_iter(rates.keys()), ["0", "2"]);
        assert_eq!(
            Vec::from_iter(warnings.iter().map(Text::english)),
            ["no response", "the rates of some consumer groups were not read within 10s"]
        );
    }

    #[tokio::test]
    async fn beyond_the_limit_the_lowest_lag_is_left_out_with_a_warning() {
        let read = async |count| read_each(&online(count), async |_, _| Ok(Rates::default())).await;
        assert_eq!(read(MAX_RATED_GROUPS).await.1, []);
        let (rates, warnings) = read(MAX_RATED_GROUPS + 1).await;
        assert_eq!((rates.len(), rates.get("0")), (MAX_RATED_GROUPS, None));
        assert!(warnings[0].english().starts_with("rates are shown for the 100 of 101 "), "{warnings:?}");
    }

    #[tokio::test]
    async fn denial_ends_the_requests() {
        let requests = Cell::new(0);
        let (_, warnings) = read_each(&online(50), async |_, _| {
            requests.set(requests.get() + 1);
            Err(Problem::forbidden(Text::verbatim("denied")))
        })
        .await;
        assert!(requests.get() <= MAX_CONCURRENT_RATES);
        assert_eq!(warnings, [Text::verbatim("denied")]);
    }
}
