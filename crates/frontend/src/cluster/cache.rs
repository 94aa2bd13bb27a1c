//! Cache of cluster responses by name. Callers share one fetch. A value in use is refreshed in the background and is
//! retained while no server responds.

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

type Fetched<V> = Result<Arc<V>>;
type Entries<V> = Mutex<HashMap<String, Entry<V>>>;

#[derive(Clone, Copy)]
pub struct CacheConfig {
    /// `metadataRefreshMillis`
    pub refresh: Duration,
    /// `maxCachedNames`
    pub capacity: usize,
}

pub struct Cache<V> {
    entries: Arc<Entries<V>>,
    refresh: Duration,
    capacity: usize,
}

struct Entry<V> {
    value: Option<Arc<V>>,
    fresh_until: Instant,
    fetch: Option<Fetch<V>>,
}

/// Start time and result of a running fetch.
type Fetch<V> = (Instant, watch::Receiver<Option<Fetched<V>>>);

impl<V: Send + Sync + 'static> Cache<V> {
    pub fn new(CacheConfig { refresh, capacity }: CacheConfig) -> Cache<V> {
        Cache { entries: Arc::default(), refresh, capacity }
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
            let entry = match entries.get_mut(name) {
                Some(Entry { value: Some(value), fresh_until, .. }) if now < *fresh_until => {
                    return Ok(value.clone());
                }
                Some(entry) => entry,
                None => {
                    self.evict_if_full(&mut entries)?;
                    entries.entry(name.to_owned()).or_insert(Entry {
                        value: None,
                        fresh_until: now,
                        fetch: None,
                    })
                }
            };
            let fetch =
                entry.fetch.get_or_insert_with(|| self.start(name.to_owned(), fetch(entry.value.clone())));
            match entry.value.clone() {
                Some(value) if now < entry.fresh_until + self.refresh => return Ok(value),
                stale => (stale, fetch.clone()),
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
        if let Some(entry) = self.entries.lock().get_mut(name) {
            entry.fresh_until = entry.fresh_until.min(Instant::now());
        }
    }

    fn start(&self, name: String, fetch: BoxFuture<'static, Result<V>>) -> Fetch<V> {
        let ((done, result), entries, refresh) = (watch::channel(None), self.entries.clone(), self.refresh);
        tokio::spawn(async move {
            let fetched = fetch.await.map(Arc::new);
            let mut entries = entries.lock();
            let old = entries.remove(&name).and_then(|entry| entry.value);
            let fetched =
                fetched.or_else(|error| old.filter(|_| error.code >= Code::InternalError).ok_or(error));
            if let Ok(value) = &fetched {
                entries.insert(
                    name,
                    Entry { value: Some(value.clone()), fresh_until: Instant::now() + refresh, fetch: None },
                );
            }
            done.send_replace(Some(fetched));
        });
        (Instant::now(), result)
    }

    fn evict_if_full(&self, entries: &mut HashMap<String, Entry<V>>) -> Result<()> {
        if entries.len() >= self.capacity {
            let idle = entries.iter().filter(|(_, entry)| entry.fetch.is_none());
            let oldest = idle.min_by_key(|(_, entry)| entry.fresh_until).map(|(name, _)| name.clone());
            entries.remove(
                &oldest.ok_or_else(|| ResponseError::limit_reached("maxCachedNames", self.capacity))?,
            );
        }
        Ok(())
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
        let cache = Cache::new(CACHING);
        assert_eq!(tokio::join!(get(&cache, "a", Ok(1)), get(&cache, "a", Ok(2))), (Ok(1), Ok(1)));
        sleep(cache.refresh).await;
        assert_eq!(get(&cache, "a", Ok(3)).await, Ok(1));
        sleep(Duration::from_secs(1)).await;
        assert_eq!(get(&cache, "a", Ok(4)).await, Ok(3));
    }

    #[tokio::test(start_paused = true)]
    async fn value_survives_an_outage_but_not_deletion() {
        let (cache, deleted) = (Cache::new(CACHING), Err(Code::TopicNotFound));
        for (result, expected) in
            [(Ok(1), Ok(1)), (Err(Code::ProxyTimeout), Ok(1)), (deleted, deleted), (Ok(2), Ok(2))]
        {
            assert_eq!(get(&cache, "a", result).await, expected);
            sleep(cache.refresh * 3).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn oldest_entry_is_evicted() {
        let cache = Cache::new(CACHING);
        for (name, result, expected) in [("a", 1, 1), ("b", 1, 1), ("c", 1, 1), ("b", 2, 1), ("a", 2, 2)] {
            assert_eq!(get(&cache, name, Ok(result)).await, Ok(expected));
        }
    }
}
