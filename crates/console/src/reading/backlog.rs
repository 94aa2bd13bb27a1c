//! The consumer groups and dead letters for the overview. They are read in the background, because the cluster's health
//! must not wait for them.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use tokio::task::spawn_local;
use tokio::time::{Instant, timeout};

use super::Reader;
use super::groups::GroupList;
use super::topics::TopicSizes;
use crate::problem::Result;

/// How long the overview waits for them.
const MAX_WAIT: Duration = Duration::from_millis(300);
/// How long the previous result is shown while the next one is read.
const MAX_AGE: Duration = Duration::from_secs(20);

#[derive(Clone)]
pub struct Backlog {
    pub groups: Result<Rc<GroupList>>,
    pub dead_letters: Result<Rc<TopicSizes>>,
}

#[derive(Default)]
pub(super) struct LatestBacklog {
    result: RefCell<Option<(Instant, Backlog)>>,
    is_reading: Cell<bool>,
}

impl LatestBacklog {
    pub fn expire(&self) {
        self.result.borrow_mut().take_if(|(read_at, _)| read_at.elapsed() > MAX_AGE);
    }
}

impl Reader {
    pub async fn backlog(&self) -> Backlog {
        let (groups, dead_letters) = tokio::join!(self.groups(), self.dead_letters());
        Backlog { groups, dead_letters }
    }

    /// Returns a recent backlog, or `None` while the first is being read.
    pub async fn backlog_if_ready(self: &Rc<Self>) -> Option<Backlog> {
        if !self.latest_backlog.is_reading.replace(true) {
            let reader = self.clone();
            let reading = spawn_local(async move {
                let backlog = reader.backlog().await;
                reader.latest_backlog.result.replace(Some((Instant::now(), backlog)));
                reader.latest_backlog.is_reading.set(false);
            });
            let _ = timeout(MAX_WAIT, reading).await;
        }

        self.latest_backlog.expire();
        self.latest_backlog.result.borrow().as_ref().map(|(_, backlog)| backlog.clone())
    }
}
