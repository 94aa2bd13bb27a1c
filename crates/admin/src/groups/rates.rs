//! How fast a consumer group consumes and how often it fails, from the brokers' statistics.

use std::collections::BTreeSet;
use std::ops::AddAssign;

use client::Client;
use client::broker::body;
use client::{RequestError, none_on};
use protocol::bodies::broker_stats::{BrokerStatsData, GROUP_FAILED_NUMS};
use protocol::bodies::group_lag::{GroupRates, RecentCount};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::names::RETRY_PREFIX;
use protocol::requests::ViewBrokerStats;

/// The recent consumption of a consumer group. Every attempt counts, so a retry counts again.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Rates {
    consumed: RecentCount,
    failed: RecentCount,
}

impl Rates {
    /// Returns the attempts per second over the last minute, successful or not.
    pub fn consumed_per_second(&self) -> f64 {
        self.consumed.per_second
    }

    /// Returns the failed attempts per second over the last minute.
    pub fn failed_per_second(&self) -> f64 {
        self.failed.per_second
    }

    /// Returns the number of failed attempts within the last hour.
    pub fn recent_failures(&self) -> i64 {
        // Brokers sample the hour less often than the minute.
        self.failed.hour.max(self.failed.minute)
    }

    /// Returns the percentage of attempts that failed within the last minute. If there were none, as between two
    /// retries, returns that of the last hour; `None` if there were none either.
    pub fn failed_percent(&self) -> Option<f64> {
        // A failure is counted at once, but its attempt only when the consumer commits its offset.
        let percent = |failed: i64, consumed: i64| {
            (failed.max(consumed) > 0).then(|| 100.0 * failed as f64 / failed.max(consumed) as f64)
        };
        percent(self.failed.minute, self.consumed.minute).or(percent(self.failed.hour, self.consumed.hour))
    }
}

/// Returns the rates of a consumer group on one broker. `topics` includes its retry topics.
pub async fn rates(client: &Client, group: &str, topics: &BTreeSet<String>) -> Result<Rates, RequestError> {
    let failed = count(client, GROUP_FAILED_NUMS, group).await?;
    let mut rates = Rates { failed: failed.unwrap_or_default(), ..Rates::default() };
    for topic in topics {
        let key = format!("{topic}@{group}");
        rates.consumed += count(client, "GROUP_GET_NUMS", &key).await?.unwrap_or_default();
        // Apache's broker counts only the messages that consumers send back, under their original topic.
        if failed.is_none() && !topic.starts_with(RETRY_PREFIX) {
            rates.failed += count(client, "SNDBCK_PUT_NUMS", &key).await?.unwrap_or_default();
        }
    }
    Ok(rates)
}

/// Returns one statistic, or `None` if the broker has never counted it, which it reports as `SYSTEM_ERROR`.
async fn count(client: &Client, name: &str, key: &str) -> Result<Option<RecentCount>, RequestError> {
    let header = ViewBrokerStats { stats_name: name.into(), stats_key: key.into() };
    let response = body::<BrokerStatsData>(client, RequestCode::VIEW_BROKER_STATS_DATA, &header).await;
    Ok(none_on(ResponseCode::SYSTEM_ERROR, response)?.map(RecentCount::from))
}

impl AddAssign for Rates {
    fn add_assign(&mut self, other: Rates) {
        self.consumed += other.consumed;
        self.failed += other.failed;
    }
}

impl From<GroupRates> for Rates {
    fn from(GroupRates { consumed, failed }: GroupRates) -> Rates {
        Rates { consumed, failed }
    }
}

impl From<Rates> for GroupRates {
    fn from(Rates { consumed, failed }: Rates) -> GroupRates {
        GroupRates { consumed, failed }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use client::Connections;
    use client::mock_server::{self, MockResponse};

    async fn percent(known: &'static [(&str, &str, i64, i64)]) -> Option<f64> {
        read(known).await.failed_percent()
    }

    /// Returns the rates of `g` on a broker that has these statistics: name, key, minute and hour.
    async fn read(known: &'static [(&str, &str, i64, i64)]) -> Rates {
        let address = mock_server::start(move |request| {
            let asked = (request.field("statsName").unwrap(), request.field("statsKey").unwrap());
            match known.iter().find(|(name, key, ..)| (*name, *key) == asked) {
                Some((.., minute, hour)) => MockResponse::body(
                    format!(r#"{{"statsMinute":{{"sum":{minute}}},"statsHour":{{"sum":{hour}}}}}"#)
                        .into_bytes(),
                ),
                None => MockResponse::error(ResponseCode::SYSTEM_ERROR, "not exist"),
            }
        })
        .await;
        let client = Connections::default().to(&address).await.unwrap();
        rates(&client, "g", &["T", "%RETRY%g"].map(str::to_owned).into()).await.unwrap()
    }

    #[tokio::test]
    async fn failures_are_a_share_of_all_attempts_and_are_counted_once() {
        const FIRST: (&str, &str, i64, i64) = ("GROUP_GET_NUMS", "T@g", 6, 900);
        const RETRIED: (&str, &str, i64, i64) = ("GROUP_GET_NUMS", "%RETRY%g@g", 4, 4);
        const SENT_BACK: (&str, &str, i64, i64) = ("SNDBCK_PUT_NUMS", "T@g", 2, 2);
        assert_eq!(percent(&[]).await, None);
        assert_eq!(percent(&[FIRST]).await, Some(0.0));
        assert_eq!(percent(&[FIRST, RETRIED, SENT_BACK]).await, Some(20.0));
        assert_eq!(percent(&[FIRST, RETRIED, SENT_BACK, (GROUP_FAILED_NUMS, "g", 5, 5)]).await, Some(50.0));
        assert_eq!(percent(&[SENT_BACK]).await, Some(100.0));
    }

    #[tokio::test]
    async fn an_idle_minute_does_not_hide_the_failures_before_it() {
        let idle = &[("GROUP_GET_NUMS", "T@g", 0, 4), (GROUP_FAILED_NUMS, "g", 0, 4)];
        assert_eq!(percent(idle).await, Some(100.0));
    }

    #[tokio::test]
    async fn recent_failures_include_a_minute_that_the_hour_does_not_have_yet() {
        assert_eq!(read(&[(GROUP_FAILED_NUMS, "g", 1, 12)]).await.recent_failures(), 12);
        assert_eq!(read(&[(GROUP_FAILED_NUMS, "g", 3, 0)]).await.recent_failures(), 3);
    }
}
