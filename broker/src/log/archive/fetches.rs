//! Runs searches in the archive for requests that must not wait on their connection's task. A search fills the cache and
//! then wakes the request, which asks again.

use std::any::Any;
use std::collections::HashMap;
use std::fmt::Debug;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use archive::Error;
use archive::pack::{Cache, Reader};
use parking_lot::Mutex;
use store::{Queue, Store};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::{ArchiveState, View};
use crate::base::error::{Medium, ResponseError};
use crate::base::settings::config::Config;
use crate::base::wake::WakeHandle;
use crate::log::long_polling::SuspendedPulls;

/// Maximum searches at once. A request that finds no room asks again when it is woken or times out.
const MAX_SEARCHES: usize = 16_384;
/// Maximum [`Search::Long`] at once. Each result may fill a response.
const MAX_LONG_SEARCHES: usize = 8;
/// Maximum suspended requests other than pulls and pops.
const MAX_WAITERS: usize = 4096;
/// Maximum queues whose first offset is remembered.
const MAX_REMEMBERED: usize = 262_144;
const SEARCH_TIMEOUT: Duration = Duration::from_secs(120);
/// Delay before a search is repeated while the storage is unavailable.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// How long an error or the result of a long search is kept for the requests that wait for it.
const RESULT_LIFETIME: Duration = Duration::from_secs(1);

/// Why there is no result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Miss {
    /// The archive has not responded yet.
    Pending,
    /// An object is damaged, or its key is missing.
    Failed(String),
}

impl From<Miss> for ResponseError {
    fn from(miss: Miss) -> ResponseError {
        match miss {
            Miss::Pending => ResponseError::pending(Medium::Archive),
            Miss::Failed(why) => ResponseError::failed(format!("read from the archive: {why}")),
        }
    }
}

/// The cache of a broker's archive, its running searches, and the requests that wait for them.
pub struct Fetches {
    cache: Arc<Cache>,
    /// By description.
    searches: Mutex<HashMap<String, Running>>,
    waiters: Mutex<HashMap<(u64, u64), WakeHandle>>,
    /// By the queue's uid.
    first_offsets: Mutex<HashMap<u64, u64>>,
    is_unavailable: AtomicBool,
    ended_searches: AtomicU64,
}

struct Running {
    is_long: bool,
    result: Option<Result<Arc<dyn Any + Send + Sync>, Miss>>,
}

/// Who waits for a search.
#[derive(Clone, Copy)]
pub(crate) enum Search<'a> {
    /// A request that is registered with [`Fetches::register`].
    Request,
    /// The same, or a pull or POP request that watches this queue.
    Queue(&'a Arc<Queue>),
    /// Like `Request`, for a search that may read more than the cache holds. Its result is kept.
    Long,
    /// No one.
    Background,
}

/// The parts of a replica that a search uses.
#[derive(Clone, Copy)]
pub(crate) struct Sources<'a> {
    pub archive: &'a ArchiveState,
    pub store: &'a Store,
    pub suspended_pulls: &'a Arc<SuspendedPulls>,
}

impl Fetches {
    /// Allocates nothing until the first search.
    pub fn new(config: &Config) -> Fetches {
        Fetches {
            cache: Arc::new(Cache::new(config.archive_cache_bytes, config.archive_fetches)),
            searches: Mutex::default(),
            waiters: Mutex::default(),
            first_offsets: Mutex::default(),
            is_unavailable: AtomicBool::new(false),
            ended_searches: AtomicU64::new(0),
        }
    }

    /// Wakes a request once, when the next search ends. Returns false if too many requests are waiting.
    pub fn register(&self, waker: WakeHandle) -> bool {
        let mut waiters = self.waiters.lock();
        waiters.len() < MAX_WAITERS && waiters.insert(waker.key(), waker).is_none()
    }

    /// Removes a request, unless it was already woken.
    pub fn unregister(&self, waker: &WakeHandle) {
        self.waiters.lock().remove(&waker.key());
    }

    /// Returns a number that grows before the waiting requests are woken. A request that registers some time after its
    /// attempt sees from it whether it has missed a wake-up.
    pub fn ended_searches(&self) -> u64 {
        self.ended_searches.load(Acquire)
    }

    /// Returns whether the last search failed because the journal is unknown or the storage is unavailable.
    pub fn is_unavailable(&self) -> bool {
        self.is_unavailable.load(Relaxed)
    }

    pub(crate) fn remember_first(&self, queue: u64, offset: u64) {
        let mut offsets = self.first_offsets.lock();
        if offsets.len() >= MAX_REMEMBERED {
            offsets.clear();
        }
        offsets.insert(queue, offset);
    }

    pub(crate) fn last_first(&self, queue: u64) -> u64 {
        self.first_offsets.lock().get(&queue).copied().unwrap_or(0)
    }
}

/// Returns the result of a search if the cache has all that it needs, and otherwise starts it. `question` identifies it.
/// The caller must have read the queue's bounds before, so that the packs reach at least to those.
pub(crate) fn ask<T, F>(
    Sources { archive, store, suspended_pulls }: Sources<'_>,
    kind: Search<'_>,
    question: impl Debug,
    search: impl Fn(Reader) -> F,
) -> Result<T, Miss>
where
    T: Clone + Send + Sync + 'static,
    F: Future<Output = archive::Result<T>> + Send + 'static,
{
    let fetches = &archive.fetches;
    let begin = store.begin();
    let mut views = archive.views();
    let reader = match views.borrow_and_update().clone() {
        // A slave may begin after the last pack that it knows.
        View::Known { group, state } if state.timeline.packed_end() >= begin => {
            Some(Reader { group, state, cache: fetches.cache.clone(), may_fetch: true })
        }
        _ => None,
    };

    let is_long = matches!(kind, Search::Long);
    let is_awaited = !matches!(kind, Search::Background);
    if let Some(reader) = reader.as_ref().filter(|_| is_awaited && !is_long) {
        let cached = pin!(search(Reader { may_fetch: false, ..reader.clone() }));
        if let Poll::Ready(Ok(found)) = cached.poll(&mut Context::from_waker(Waker::noop())) {
            return Ok(found);
        }
    }

    let key = format!("{question:?}");
    let mut searches = fetches.searches.lock();
    match searches.get(&key).map(|running| running.result.clone()) {
        Some(Some(result)) => return result?.downcast_ref().cloned().ok_or(Miss::Pending),
        Some(None) => {}
        None if searches.len() >= MAX_SEARCHES => {}
        None if is_long
            && searches.values().filter(|running| running.is_long).count() >= MAX_LONG_SEARCHES => {}
        None => {
            searches.insert(key.clone(), Running { is_long, result: None });
            let task = SearchTask {
                key,
                is_long,
                is_awaited,
                queue: if let Search::Queue(queue) = kind { Some(queue.clone()) } else { None },
                fetches: fetches.clone(),
                pulls: suspended_pulls.clone(),
                views,
            };
            archive.runtime().spawn(task.run(reader.map(search)));
        }
    }

    Err(Miss::Pending)
}

/// A search on the archive's threads, with what it needs to wake the requests that wait for it.
struct SearchTask {
    key: String,
    is_long: bool,
    is_awaited: bool,
    queue: Option<Arc<Queue>>,
    fetches: Arc<Fetches>,
    pulls: Arc<SuspendedPulls>,
    views: watch::Receiver<View>,
}

impl SearchTask {
    /// There is no `search` while the known packs do not reach the local log. That counts as unavailable storage.
    async fn run<T: Send + Sync + 'static>(
        mut self,
        search: Option<impl Future<Output = archive::Result<T>>>,
    ) {
        let result = match search {
            Some(search) => timeout(SEARCH_TIMEOUT, search).await.ok(),
            None => None,
        };
        let result = result.filter(|result| !matches!(result, Err(Error::Unavailable(_))));
        self.fetches.is_unavailable.store(result.is_none(), Relaxed);

        match result {
            None => drop(timeout(RETRY_DELAY, self.views.changed()).await),
            Some(Ok(_)) if !self.is_long => {}
            Some(result) => {
                let kept = result.map(|found| Arc::new(found) as _).map_err(|e| Miss::Failed(e.to_string()));
                let running = Running { is_long: self.is_long, result: Some(kept) };
                self.fetches.searches.lock().insert(self.key.clone(), running);
                self.wake();
                sleep(RESULT_LIFETIME).await;
            }
        }

        self.fetches.searches.lock().remove(&self.key);
        if self.is_awaited {
            self.wake();
        }
    }

    fn wake(&self) {
        self.fetches.ended_searches.fetch_add(1, Release);
        self.queue.iter().for_each(|queue| self.pulls.wake_all(queue));
        let waiters = std::mem::take(&mut *self.fetches.waiters.lock());
        waiters.values().for_each(WakeHandle::wake);
    }
}
