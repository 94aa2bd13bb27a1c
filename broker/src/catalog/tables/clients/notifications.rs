//! Tells the members of a consumer group that it has changed (NOTIFY_CONSUMER_IDS_CHANGED), so that they rebalance.
//!
//! Each member responds by fetching the list of all members. So a notification is followed by a pause that grows with the
//! group, and the changes during a pause share one notification at its end. A small group is still notified at once.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use protocol::codes::RequestCode;
use protocol::frame::{self, CommandHead};
use protocol::header::Serialization;
use protocol::requests::ConsumerGroup;
use tokio::sync::Notify;

use super::{Clients, Inner};
use crate::base::clock::sleep_until;

/// The pause for each member, which limits a group to 1,000 notifications per second.
const PAUSE_PER_MEMBER: Duration = Duration::from_millis(1);
/// The longest pause. Clients rebalance every 20 s even without a notification.
const MAX_PAUSE: Duration = Duration::from_secs(5);

/// The groups that have changed during their pause.
#[derive(Default)]
pub(super) struct Postponed {
    /// The end of the pause, and the group.
    groups: BTreeSet<(Instant, String)>,
    added: Arc<Notify>,
}

impl Clients {
    /// Makes the members of a group rebalance at a later time.
    pub fn notify_at(&self, group: &str, time: Instant) {
        let mut inner = self.inner.lock();
        if inner.consumers.contains_key(group) && inner.postponed.groups.insert((time, group.to_owned())) {
            inner.postponed.added.notify_one();
        }
    }

    /// Sends the notifications that wait for the end of a pause, until it is cancelled.
    pub async fn send_postponed(&self) {
        let added = self.inner.lock().postponed.added.clone();
        loop {
            let next = self.inner.lock().send_due(Instant::now());
            tokio::select! {
                () = added.notified() => {}
                () = sleep_until(next) => {}
            }
        }
    }
}

impl Inner {
    /// Notifies the members of a group, now or at the end of its pause.
    pub(super) fn notify_members(&mut self, group: &str, now: Instant) {
        let Some(consumers) = self.consumers.get_mut(group) else { return };
        if let Some(end) = consumers.paused_until {
            let entry = (end, group.to_owned());
            if now < end {
                if self.postponed.groups.insert(entry) {
                    self.postponed.added.notify_one();
                }
                return;
            }
            self.postponed.groups.remove(&entry);
        }

        let code = RequestCode::NOTIFY_CONSUMER_IDS_CHANGED;
        let head = CommandHead::request(Serialization::Json, code.0, 0).oneway();
        let mut request = Vec::new();
        frame::encode(&mut request, &head, &ConsumerGroup { consumer_group: group.into() }, b"");
        for member in consumers.members.values() {
            member.mailbox.send(|out| out.extend_from_slice(&request));
        }

        consumers.paused_until = Some(now + MAX_PAUSE.min(PAUSE_PER_MEMBER * consumers.members.len() as u32));
    }

    /// Notifies the groups whose pause has ended. Returns when the next one ends.
    fn send_due(&mut self, now: Instant) -> Option<Instant> {
        loop {
            let (end, _) = self.postponed.groups.first()?;
            if now < *end {
                return Some(*end);
            }

            let (_, group) = self.postponed.groups.pop_first()?;
            self.notify_members(&group, now);
        }
    }
}
