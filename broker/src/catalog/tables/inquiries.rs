//! The subscriptions that consumers reported when the broker asked for them, by connection and group. They fill the gap
//! until the next heartbeat; see [`crate::server::connection::subscription_wait`].

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use protocol::bodies::heartbeat::SubscriptionData;

use crate::base::budget::{Budget, Reservation};
use crate::base::error::ResponseError;
use crate::base::wake::WakeHandle;

/// Approximate memory of an inquiry, without the group's name and the report.
const INQUIRY_BYTES: usize = 512;

/// The latest inquiry for each connection and group.
#[derive(Default)]
pub struct Inquiries {
    latest: Mutex<HashMap<u64, HashMap<String, Latest>>>,
}

struct Latest {
    inquiry: Arc<Inquiry>,
    /// The last earlier one with a report. It still serves the pulls that are not newer than it.
    answered: Option<Arc<Inquiry>>,
}

impl Latest {
    fn with_report(&self) -> Option<Arc<Inquiry>> {
        self.inquiry.report().map(|_| self.inquiry.clone()).or_else(|| self.answered.clone())
    }
}

/// One request to a consumer, shared by all pulls that need its result.
pub struct Inquiry {
    /// Set to `None` if the consumer gave no usable response.
    result: OnceLock<Option<Report>>,
    /// By their token.
    waiters: Mutex<HashMap<u64, WakeHandle>>,
    _memory: Reservation,
}

/// What a consumer said about itself.
pub struct Report {
    pub subscriptions: Vec<SubscriptionData>,
    pub is_broadcasting: bool,
    /// Its `maxReconsumeTimes`, if the application has set that.
    pub retry_limit: Option<i32>,
    pub _memory: Reservation,
}

impl Inquiries {
    /// Returns the latest inquiry, which may still be open.
    pub fn latest(&self, connection: u64, group: &str) -> Option<Arc<Inquiry>> {
        Some(self.latest.lock().get(&connection)?.get(group)?.inquiry.clone())
    }

    /// Returns the latest inquiry that has a report.
    pub fn answered(&self, connection: u64, group: &str) -> Option<Arc<Inquiry>> {
        self.latest.lock().get(&connection)?.get(group)?.with_report()
    }

    /// Replaces the latest inquiry with an open one.
    ///
    /// # Errors
    /// There is no room for it.
    pub fn open(&self, connection: u64, group: &str, memory: &Budget) -> Result<Arc<Inquiry>, ResponseError> {
        let inquiry = Arc::new(Inquiry {
            result: OnceLock::new(),
            waiters: Mutex::default(),
            _memory: memory.reserve(INQUIRY_BYTES + group.len())?,
        });

        let mut all = self.latest.lock();
        let groups = all.entry(connection).or_default();
        let answered = groups.get(group).and_then(Latest::with_report);
        groups.insert(group.to_owned(), Latest { inquiry: inquiry.clone(), answered });
        Ok(inquiry)
    }

    /// Removes the inquiries of a closed connection.
    pub fn closed(&self, connection: u64) {
        self.latest.lock().remove(&connection);
    }
}

impl Inquiry {
    /// Returns whether the consumer may still respond.
    pub fn is_open(&self) -> bool {
        self.result.get().is_none()
    }

    /// Returns the consumer's response, if it has arrived and is usable.
    pub fn report(&self) -> Option<&Report> {
        self.result.get()?.as_ref()
    }

    /// Records the result and wakes the waiters.
    pub fn complete(&self, report: Option<Report>) {
        let _ = self.result.set(report);
        std::mem::take(&mut *self.waiters.lock()).values().for_each(WakeHandle::wake);
    }

    /// Adds a handle for [`Inquiry::complete`] to wake.
    pub fn register(&self, waker: WakeHandle) {
        self.waiters.lock().insert(waker.id, waker);
    }

    /// Removes a handle.
    pub fn unregister(&self, waker: &WakeHandle) {
        self.waiters.lock().remove(&waker.id);
    }
}
