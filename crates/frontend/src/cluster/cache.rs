//! Cache of cluster responses by name. Callers share one fetch. A value in use is refreshed in the background and is
//! retained while no server responds.
//!
//! Clients choose the names. Those that do not exist are evicted first, and a lookup is never rejected, so one caller
//! cannot displace the names that others use.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use crate::error::{Code, ResponseError, Result};

/// How long callers wait for the refresh of a long-unused value before they get the stale one.
const STALE_WAIT: Duration = Duration::from_millis(500);
/// Maximum number of first lookups that continue without a caller, so that its retry finds the value.
const MAX_ABANDONED_LOOKUPS: usize = 1024;

type Fetched<V> = Result<Arc<V>>;

#[derive(Clone, Copy)]
pub struct CacheConfig {
    /// `metadataRefreshMillis`
    pub refresh: Duration,
    /// `maxCachedNames`
    pub capacity: usize,
}

pub struct Cache<V> {
    entries: Arc<Mutex<Entries<V>>>,
    refresh: Duration,
}

struct Entries<V> {
    by_name: HashMap<String, Entry<V>>,
    /// The number of entries that have a value.
    values: usize,
    capacity: usize,
    exists: fn(&V) -> bool,
}

struct Entry<V> {
    value: Option<Arc<V>>,
    fresh_until: Instant,
    fetch: Option<Fetch<V>>,
}

/// Start time and result of a running fetch.
type Fetch<V> = (Instant, watch::Sender<Option<Fetched<V>>>);

impl<V: Send + Sync + 'static> Cache<V> {
    /// Creates a cache. `exists` is false for a value that stands for a missing name.
    pub fn new(CacheConfig { refresh, capacity }: CacheConfig, exists: fn(&V) -> bool) -> Cache<V> {
        let entries = Entries { by_name: HashMap::new(), values: 0, capacity, exists };
        Cache { entries: Arc::new(entries.into()), refresh }
    }

    /// Returns the cached or fetched value. `fetch` receives the old value and must enforce its own timeout. An error
    /// with a code below 50000 evicts the value.
    pub async fn get(
        &self,
        name: &str,
        fetch: impl FnOnce(Option<Arc<V>>) -> BoxFuture<'static, Result<V>>,
    ) -> Fetched<V> {
        let now = Instant::now();
        let (stale, (started, mut result)) = {
            let mut entries = self.entries.lock();
            let entry = match entries.by_name.get_mut(name) {
                Some(Entry { value: Some(value), fresh_until, .. }) if now < *fresh_until => {
                    return Ok(value.clone());
                }
                Some(entry) => entry,
                None => entries.by_name.entry(name.to_owned()).or_insert(Entry {
                    value: None,
                    fresh_until: now,
                    fetch: None,
                }),
            };
            let fetch =
                entry.fetch.get_or_insert_with(|| self.start(name.to_owned(), fetch(entry.value.clone())));
            match entry.value.clone() {
                Some(value) if now < entry.fresh_until + self.refresh => return Ok(value),
                stale => (stale, (fetch.0, fetch.1.subscribe())),
            }
        };
        let fetched = async {
            let result = result.wait_for(Option::is_some).await.ok().and_then(|result| result.clone());
            result.unwrap_or_else(|| Err(ResponseError::internal("the server is stopping")))
        };
        match stale {
            Some(stale) => Box::pin(timeout_at(started + STALE_WAIT, fetched)).await.unwrap_or(Ok(stale)),
            None => fetched.await,
        }
    }

    /// Marks a value as stale, so that the next caller starts a refresh.
    pub fn mark_stale(&self, name: &str) {
        if let Some(entry) = self.entries.lock().by_name.get_mut(name) {
            entry.fresh_until = entry.fresh_until.min(Instant::now());
        }
    }

    /// Marks a value as stale if it is at least `max_age` old. Any number of callers cause one fetch per `max_age`.
    pub fn limit_age(&self, name: &str, max_age: Duration) {
        let now = Instant::now();
        if let Some(entry) = self.entries.lock().by_name.get_mut(name)
            && entry.fresh_until + max_age <= now + self.refresh
        {
            entry.fresh_until = entry.fresh_until.min(now);
        }
    }

    fn start(&self, name: String, fetch: BoxFuture<'static, Result<V>>) -> Fetch<V> {
        let (result, entries, refresh) = (watch::Sender::new(None), self.entries.clone(), self.refresh);
        let done = result.clone();
        tokio::spawn(async move {
            let fetched = tokio::select! {
                biased;
                () = abandoned(&entries, &name, &done) => return,
                fetched = fetch => fetched.map(Arc::new),
            };
            let mut entries = entries.lock();
            let old = entries.remove(&name);
            let fetched =
                fetched.or_else(|error| old.filter(|_| error.code >= Code::InternalError).ok_or(error));
            if let Ok(value) = &fetched {
                entries.insert(name, value.clone(), Instant::now() + refresh);
            }
            done.send_replace(Some(fetched));
        });
        (Instant::now(), result)
    }
}

/// Removes a name without a value and resolves, if its callers have left and too many such lookups run. Waiting callers
/// count against their own limits, so this bounds all lookups.
async fn abandoned<V>(entries: &Mutex<Entries<V>>, name: &str, done: &watch::Sender<Option<Fetched<V>>>) {
    loop {
        done.closed().await;
        let mut entries = entries.lock();
        if !done.is_closed() {
            continue;
        }
        if entries.by_name.len() - entries.values <= MAX_ABANDONED_LOOKUPS
            || entries.by_name[name].value.is_some()
        {
            break;
        }
        entries.remove(name);
        return;
    }
    std::future::pending().await
}

impl<V> Entries<V> {
    fn remove(&mut self, name: &str) -> Option<Arc<V>> {
        self.by_name.remove(name)?.value.inspect(|_| self.values -= 1)
    }

    fn insert(&mut self, name: String, value: Arc<V>, fresh_until: Instant) {
        if self.values >= self.capacity {
            let is_missing =
                |entry: &Entry<V>| entry.fetch.is_none() && !entry.value.as_deref().is_some_and(self.exists);
            self.values -= self.by_name.extract_if(|_, entry| is_missing(entry)).count();
        }
        if self.values >= self.capacity {
            let idle = self.by_name.iter().filter(|(_, entry)| entry.fetch.is_none());
            let Some(oldest) = idle.min_by_key(|(_, entry)| entry.fresh_until).map(|(name, _)| name.clone())
            else {
                return;
            };
            self.remove(&oldest);
        }
        self.by_name.insert(name, Entry { value: Some(value), fresh_until, fetch: None });
        self.values += 1;
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    const CACHING: CacheConfig = CacheConfig { refresh: Duration::from_secs(5), capacity: 2 };

    async fn get(cache: &Cache<u8>, name: &str, result: Result<u8, Code>) -> Result<u8, Code> {
        let fetch = async move {
            sleep(Duration::from_millis(10)).await;
            result.map_err(|code| ResponseError::new(code, ""))
        };
        cache.get(name, |_| Box::pin(fetch)).await.map(|value| *value).map_err(|error| error.code)
    }

    #[tokio::test(start_paused = true)]
    async fn callers_share_a_fetch_and_do_not_wait_for_a_refresh() {
        let cache = Cache::new(CACHING, |_| true);
        assert_eq!(tokio::join!(get(&cache, "a", Ok(1)), get(&cache, "a", Ok(2))), (Ok(1), Ok(1)));
        sleep(cache.refresh).await;
        assert_eq!(get(&cache, "a", Ok(3)).await, Ok(1));
        sleep(Duration::from_secs(1)).await;
        assert_eq!(get(&cache, "a", Ok(4)).await, Ok(3));
    }

    #[tokio::test(start_paused = true)]
    async fn value_survives_an_outage_but_not_deletion() {
        let (cache, deleted) = (Cache::new(CACHING, |_| true), Err(Code::TopicNotFound));
        for (result, expected) in
            [(Ok(1), Ok(1)), (Err(Code::ProxyTimeout), Ok(1)), (deleted, deleted), (Ok(2), Ok(2))]
        {
            assert_eq!(get(&cache, "a", result).await, expected);
            sleep(cache.refresh * 3).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn oldest_entry_is_evicted() {
        let cache = Cache::new(CACHING, |_| true);
        for (name, result, expected) in [("a", 1, 1), ("b", 1, 1), ("c", 1, 1), ("b", 2, 1), ("a", 2, 2)] {
            assert_eq!(get(&cache, name, Ok(result)).await, Ok(expected));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn missing_names_and_pending_lookups_displace_no_value() {
        let cache = Cache::<u8>::new(CACHING, |value| *value > 0);
        assert_eq!(get(&cache, "a", Ok(1)).await, Ok(1));
        for name in 0..2 * MAX_ABANDONED_LOOKUPS {
            let name = name.to_string();
            assert!(
                futures::FutureExt::now_or_never(cache.get(&name, |_| Box::pin(std::future::pending())))
                    .is_none()
            );
        }
        for (name, result, expected) in [("x", 0, 0), ("y", 0, 0), ("b", 1, 1), ("a", 2, 1)] {
            assert_eq!(get(&cache, name, Ok(result)).await, Ok(expected));
        }
        assert!(cache.entries.lock().by_name.len() <= MAX_ABANDONED_LOOKUPS + 2);
    }

    #[tokio::test(start_paused = true)]
    async fn an_age_limit_refreshes_only_an_older_value() {
        let cache = Cache::new(CACHING, |_| true);
        for (fetched, expected) in [(1, 1), (2, 1), (3, 1), (4, 3), (5, 3), (6, 5)] {
            cache.limit_age("a", Duration::from_millis(100));
            assert_eq!(get(&cache, "a", Ok(fetched)).await, Ok(expected));
            sleep(Duration::from_millis(60)).await;
        }
    }
}
