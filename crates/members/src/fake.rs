//! A [`Members`] implementation for tests, with preset responses and a record of the changes it received. A member
//! without a preset response behaves as unreachable.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use futures::FutureExt;
use futures::future::{BoxFuture, pending, ready};
use parking_lot::Mutex;
use planner::observed::{
    ExclusiveMetadata, Observation, ObservedBroker, ObservedController, ObservedDrain, ObservedTopics,
};
use planner::queue_lists::ListChange;
use planner::step::ControllerCommand;

use crate::{AdminPort, DrainTarget, Groups, Members, MetadataCopy, NameServer, UpdateError};

/// Fake members: their preset responses and the calls they received.
#[derive(Debug, Default)]
pub struct FakeMembers {
    pub responses: Mutex<Responses>,
    pub calls: Mutex<Vec<RecordedCall>>,
}

/// The preset responses.
#[derive(Debug, Clone, Default)]
pub struct Responses {
    /// By admin address. A broker without an entry also accepts no settings.
    pub status: BTreeMap<SocketAddr, ObservedBroker>,
    /// By admin address.
    pub controllers: BTreeMap<SocketAddr, ObservedController>,
    /// By address of the name server.
    pub listed_masters: BTreeMap<SocketAddr, BTreeSet<String>>,
    /// By health address.
    pub mounted: BTreeMap<SocketAddr, i64>,
    /// By name of the group's master.
    pub drains: BTreeMap<String, ObservedDrain>,
    /// By name of the target master.
    pub copies: BTreeMap<String, u32>,
    pub topics: ObservedTopics,
    /// The admin addresses of a lost node. Queries for their status never end.
    pub silent: BTreeSet<SocketAddr>,
}

/// A recorded call that changes a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecordedCall {
    Push { at: SocketAddr, properties: BTreeMap<String, String> },
    Order { at: SocketAddr, order: ControllerCommand },
    CopyMetadata(MetadataCopy),
    ChangeQueueLists(Vec<ListChange>),
    CopyExclusiveMetadata { from: String, what: ExclusiveMetadata },
}

impl FakeMembers {
    fn query<T: Clone + Send + 'static>(
        &self,
        at: &AdminPort,
        table: fn(&Responses) -> &BTreeMap<SocketAddr, T>,
    ) -> BoxFuture<'_, Observation<T>> {
        let responses = self.responses.lock();
        if responses.silent.contains(&at.address) {
            return pending().boxed();
        }
        ready(preset(table(&responses).get(&at.address))).boxed()
    }
}

impl Members for FakeMembers {
    fn status(&self, at: &AdminPort) -> BoxFuture<'_, Observation<ObservedBroker>> {
        self.query(at, |responses| &responses.status)
    }

    fn listed_masters(&self, at: &NameServer) -> BoxFuture<'_, Observation<BTreeSet<String>>> {
        ready(preset(self.responses.lock().listed_masters.get(&at.address))).boxed()
    }

    fn secret_revision(&self, at: SocketAddr) -> BoxFuture<'_, Observation<i64>> {
        ready(preset(self.responses.lock().mounted.get(&at))).boxed()
    }

    /// Responds immediately instead of long polling.
    fn controller(
        &self,
        at: &AdminPort,
        _after: Option<u64>,
    ) -> BoxFuture<'_, Observation<ObservedController>> {
        self.query(at, |responses| &responses.controllers)
    }

    fn order(&self, at: &AdminPort, order: &ControllerCommand) -> BoxFuture<'_, Result<(), UpdateError>> {
        self.calls.lock().push(RecordedCall::Order { at: at.address, order: order.clone() });
        let is_reachable = self.responses.lock().controllers.contains_key(&at.address);
        ready(if is_reachable {
            Ok(())
        } else {
            Err(no_response(format!("send a command to {}", at.address)))
        })
        .boxed()
    }

    /// After a push, the member's status reports the new revision and permission.
    fn push(
        &self,
        at: &AdminPort,
        properties: &BTreeMap<String, String>,
    ) -> BoxFuture<'_, Result<(), UpdateError>> {
        self.calls.lock().push(RecordedCall::Push { at: at.address, properties: properties.clone() });
        let mut responses = self.responses.lock();
        let Some(member) = responses.status.get_mut(&at.address) else {
            return ready(Err(no_response(format!("push settings to {}", at.address)))).boxed();
        };
        let number = |key: &str| properties.get(key).and_then(|text| text.parse::<u64>().ok());
        if let Some(revision) = number("configRevision").filter(|revision| *revision > member.config_revision)
        {
            member.config_revision = revision;
            let permission = number("brokerPermission").and_then(|number| u8::try_from(number).ok());
            member.permission = permission.unwrap_or(member.permission);
        }
        ready(Ok(())).boxed()
    }

    fn drain(&self, draining: &DrainTarget) -> BoxFuture<'_, Observation<ObservedDrain>> {
        ready(preset(self.responses.lock().drains.get(&draining.master.name))).boxed()
    }

    fn topics(&self, _: &Groups) -> BoxFuture<'_, ObservedTopics> {
        ready(self.responses.lock().topics.clone()).boxed()
    }

    fn change_queue_lists(
        &self,
        _: &Groups,
        changes: &[ListChange],
    ) -> BoxFuture<'_, BTreeMap<String, String>> {
        self.calls.lock().push(RecordedCall::ChangeQueueLists(changes.to_vec()));
        ready(BTreeMap::new()).boxed()
    }

    fn count_missing_metadata(&self, copying: &MetadataCopy) -> BoxFuture<'_, Observation<u32>> {
        ready(preset(self.responses.lock().copies.get(&copying.to.name))).boxed()
    }

    fn copy_metadata(&self, copying: &MetadataCopy) -> BoxFuture<'_, Result<u32, UpdateError>> {
        self.calls.lock().push(RecordedCall::CopyMetadata(copying.clone()));
        let copied = match self.responses.lock().copies.get_mut(&copying.to.name) {
            Some(missing) => Ok(std::mem::take(missing)),
            None => Err(no_response(format!("copy topics and groups to {}", copying.to.name))),
        };
        ready(copied).boxed()
    }

    fn copy_exclusive_metadata(
        &self,
        draining: &DrainTarget,
        what: &ExclusiveMetadata,
    ) -> BoxFuture<'_, Result<u32, UpdateError>> {
        let from = draining.master.name.clone();
        self.calls
            .lock()
            .push(RecordedCall::CopyExclusiveMetadata { from: from.clone(), what: what.clone() });
        let created = match self.responses.lock().drains.get_mut(&from) {
            Some(found) => {
                let created = std::mem::take(&mut found.exclusive);
                Ok(u32::try_from(created.topics.len() + created.groups.len()).unwrap_or(u32::MAX))
            }
            None => Err(no_response(format!("copy the metadata that only {from} has to other groups"))),
        };
        ready(created).boxed()
    }
}

fn preset<T: Clone>(set: Option<&T>) -> Observation<T> {
    set.cloned().map_or(Observation::Unknown, Observation::Known)
}

fn no_response(what: String) -> UpdateError {
    UpdateError::NoResponse { what, why: "unreachable".to_owned() }
}
