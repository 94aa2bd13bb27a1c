//! The suspended pops and notifications of a broker, in order of arrival. [`crate::messaging::pop::polling`] explains
//! how they are woken.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use parking_lot::Mutex;

use crate::base::offsets;
use crate::base::settings::pop::PopConfig;
use crate::base::wake::WakeHandle;

/// The wait lists of all suspended pops and notifications.
#[derive(Default)]
pub struct Polling {
    inner: Mutex<Inner>,
    /// Whether `Inner::held` has any key, which lets a pop skip the lock.
    has_held: AtomicBool,
}

#[derive(Default)]
struct Inner {
    /// Keyed by `topic@group`.
    wait_lists: HashMap<String, HashMap<WaitParams, WaitList>>,
    /// The keys with a request that has left a message to another consumer since it was last woken.
    held: HashSet<String>,
    waiting: usize,
    last_number: u64,
}

/// The parameters that all requests in a wait list share.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct WaitParams {
    pub queue_id: Option<u32>,
    pub orderly: bool,
    pub is_pop: bool,
    /// Holders can read different queues, so one cannot watch them for another.
    pub holder: Option<u32>,
    pub expression: String,
}

#[derive(Default)]
struct WaitList {
    wake_handles: BTreeMap<u64, WakeHandle>,
    /// Connection and token of the head at the last sweep. A request gets a new token each time it is polled.
    swept: Option<(u64, u64)>,
}

/// A request's position in a wait list.
pub(crate) struct WaitPosition {
    pub key: String,
    pub params: WaitParams,
    pub number: Option<u64>,
}

impl Inner {
    fn wake(&self, key: &str) {
        self.wait_lists.get(key).into_iter().flat_map(HashMap::values).for_each(WaitList::wake_head);
    }
}

impl WaitList {
    fn wake_head(&self) {
        if let Some(head) = self.wake_handles.values().next() {
            head.wake();
        }
    }
}

impl Polling {
    /// Returns the number of suspended requests.
    pub fn waiting(&self) -> usize {
        self.inner.lock().waiting
    }

    /// Returns how many pops of a group wait for a queue of a topic; `None` counts those that wait for any queue.
    pub(crate) fn count(&self, topic: &str, group: &str, queue_id: Option<u32>) -> usize {
        let inner = self.inner.lock();
        let lists = inner.wait_lists.get(&offsets::key(topic, group)).into_iter().flatten();
        let matching = lists.filter(|(params, _)| params.is_pop && params.queue_id == queue_id);
        matching.map(|(_, list)| list.wake_handles.len()).sum()
    }

    /// Returns whether any pop or notification of a group waits for a topic.
    pub(crate) fn has_waiting(&self, topic: &str, group: &str) -> bool {
        let inner = self.inner.lock();
        let mut lists = inner.wait_lists.get(&offsets::key(topic, group)).into_iter().flatten();
        lists.any(|(_, list)| !list.wake_handles.is_empty())
    }

    /// Keeps a stalled connection from blocking its group: a head whose client does not read is never polled. Wakes
    /// each head. If it has not been polled by the next sweep, the requests of its connection leave the list until the
    /// connection recovers.
    ///
    /// Also wakes the held requests, because nothing else does when a member of their group leaves.
    pub fn sweep(&self) {
        let mut inner = self.inner.lock();
        self.has_held.store(false, Relaxed);
        std::mem::take(&mut inner.held).iter().for_each(|key| inner.wake(key));

        let head = |list: &WaitList| list.wake_handles.values().next().map(|head| head.key());
        for list in inner
            .wait_lists
            .values_mut()
            .flat_map(HashMap::values_mut)
            .filter(|list| list.wake_handles.len() > 1)
        {
            if let Some((stuck, _)) = list.swept.filter(|swept| Some(*swept) == head(list)) {
                let stalled =
                    list.wake_handles.extract_if(.., |_, wake_handle| wake_handle.connection == stuck);
                stalled.for_each(|(_, wake_handle)| wake_handle.wake());
            }

            list.swept = head(list);
            list.wake_head();
        }
    }

    /// Wakes a group's pops when messages became available without an append.
    pub(crate) fn wake(&self, topic: &str, group: &str) {
        self.inner.lock().wake(&offsets::key(topic, group));
    }

    /// Records that a suspended request has left a message for now.
    pub(crate) fn on_held(&self, position: &WaitPosition) {
        if position.number.is_some() {
            let mut inner = self.inner.lock();
            inner.held.insert(position.key.clone());
            self.has_held.store(true, Relaxed);
        }
    }

    /// Wakes a group's pops if one of them is held.
    pub(crate) fn wake_held(&self, topic: &str, group: &str) {
        if self.has_held.load(Relaxed) {
            let mut inner = self.inner.lock();
            inner.held.take(&offsets::key(topic, group)).inspect(|key| inner.wake(key));
        }
    }

    pub(crate) fn wake_all(&self) {
        self.inner.lock().wait_lists.values().flat_map(HashMap::values).for_each(WaitList::wake_head);
    }

    /// Adds a request to its wait list or replaces its wake handle. Returns whether it is the head, or `None` if
    /// `popPollingSize` is reached.
    pub(crate) fn join(
        &self,
        position: &mut WaitPosition,
        wake_handle: WakeHandle,
        limits: &PopConfig,
    ) -> Option<bool> {
        let mut inner = self.inner.lock();
        if position.number.is_none() {
            let wait_lists = inner.wait_lists.get(&position.key).into_iter().flat_map(HashMap::values);
            let same_topic: usize = wait_lists.map(|list| list.wake_handles.len()).sum();
            if same_topic >= limits.waiting_per_topic {
                return None;
            }
            inner.waiting += 1;
            inner.last_number += 1;
        }

        let number = *position.number.get_or_insert(inner.last_number);
        let list = inner
            .wait_lists
            .entry(position.key.clone())
            .or_default()
            .entry(position.params.clone())
            .or_default();
        list.wake_handles.insert(number, wake_handle);
        Some(list.wake_handles.keys().next() == Some(&number))
    }

    pub(crate) fn leave(&self, position: &mut WaitPosition) {
        let Some(number) = position.number.take() else { return };
        let mut inner = self.inner.lock();
        inner.waiting -= 1;

        let Some(wait_lists) = inner.wait_lists.get_mut(&position.key) else { return };
        let Some(list) = wait_lists.get_mut(&position.params) else { return };
        list.wake_handles.remove(&number);
        match list.wake_handles.first_key_value() {
            Some((next, head)) if *next > number => head.wake(),
            Some(_) => {}
            None => _ = wait_lists.remove(&position.params),
        }
        if wait_lists.is_empty() {
            inner.wait_lists.remove(&position.key);
        }
    }
}
