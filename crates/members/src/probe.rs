//! The queries that are sent to a cluster's members before each plan, their order, and their results.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use futures::StreamExt;
use futures::channel::oneshot;
use futures::future::{BoxFuture, OptionFuture, join_all, join3};
use planner::observed::{
    GroupState, GroupStatus, MasterTopics, Observation, ObservedBroker, ObservedController, ObservedDrain,
    ObservedPod, ObservedTopics,
};

use crate::drain::QueryError;
use crate::{AdminPort, Caller, DrainTarget, Master, Members, MetadataCopy, NameServer};

/// The maximum number of concurrent status queries to one cluster.
const MAX_CONCURRENT_PROBES: usize = 32;

/// The broker groups recorded in a cluster's status, with their addresses.
#[derive(Debug, Clone, Default)]
pub struct Groups {
    /// See [`DrainTarget::cluster`].
    pub cluster: String,
    pub groups: Vec<Group>,
    /// By index of the group.
    pub master_pods: BTreeMap<u32, String>,
    /// See [`DrainTarget::name_servers`].
    pub name_servers: Vec<String>,
    /// See [`MetadataCopy::only_users`].
    pub only_users: bool,
    /// Whether the manifest names a version after 0.3. Masters of 0.3 are then about to restart.
    pub is_upgraded: bool,
    pub caller: Caller,
}

/// A broker group with its state and its master.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Group {
    pub index: u32,
    pub state: GroupState,
    /// `None` while the master has no address.
    pub master: Option<Master>,
    pub master_is_ready: bool,
    /// Whether all its replicas read an archive instead of serving clients.
    pub follows_archive: bool,
}

/// The queries for one reconcile. An entry without an address is not queried, and its result is unknown.
#[derive(Debug, Default)]
pub struct Probes {
    /// By broker.
    pub status: Vec<(String, Option<AdminPort>)>,
    /// By controller.
    pub controllers: Vec<(String, Option<AdminPort>)>,
    /// By pod. They are queried only if a broker does not respond.
    pub name_servers: Vec<(String, Option<NameServer>)>,
    /// Health ports by pod, while a new revision of the Secret `<cluster>-access` is propagating.
    pub mounted: Vec<(String, Option<SocketAddr>)>,
    /// By index of each draining group.
    pub drains: Vec<(u32, Option<DrainTarget>)>,
    /// By index of each joining (newly added) broker group.
    pub copies: Vec<(u32, Option<MetadataCopy>)>,
    /// For the query of ordered topics.
    pub groups: Groups,
}

/// The responses of members and name servers.
#[derive(Debug, Default)]
pub struct ProbeResults {
    /// By broker.
    pub members: BTreeMap<String, Observation<ObservedBroker>>,
    /// By controller.
    pub controllers: BTreeMap<String, Observation<ObservedController>>,
    /// The broker names that have a master, by name server.
    pub listed_masters: BTreeMap<String, Observation<BTreeSet<String>>>,
    /// The loaded revision of the Secret `<cluster>-access`, by pod.
    pub mounted: BTreeMap<String, Observation<i64>>,
    /// By index of each draining broker group.
    pub drains: BTreeMap<u32, Observation<ObservedDrain>>,
    /// The number of topics, consumer groups and users that each joining broker group still lacks.
    pub copies: BTreeMap<u32, Observation<u32>>,
    pub topics: ObservedTopics,
}

impl Groups {
    /// Builds the groups from the recorded status. `master` returns the master pod of the group with an index, and its
    /// client address.
    pub fn of<'a>(
        cluster: String,
        recorded: &[GroupStatus],
        master: impl Fn(u32) -> Option<(&'a ObservedPod, Option<SocketAddr>)>,
        name_servers: impl Iterator<Item = SocketAddr>,
    ) -> Groups {
        let group = |status: &GroupStatus| {
            let index = u32::try_from(status.index).ok()?;
            let (pod, address) = master(index).unzip();
            let named =
                |address: SocketAddr| Master { name: status.name.clone(), address: address.to_string() };
            Some(Group {
                index,
                state: status.state,
                master: address.flatten().map(named),
                master_is_ready: pod.is_some_and(|pod| pod.ready && !pod.terminating),
                follows_archive: follows_archive(status),
            })
        };
        let indexes = recorded.iter().map(|status| status.index.unsigned_abs());
        Groups {
            cluster,
            master_pods: indexes.filter_map(|index| Some((index, master(index)?.0.name.clone()))).collect(),
            groups: recorded.iter().filter_map(group).collect(),
            name_servers: name_servers.map(|address| address.to_string()).collect(),
            ..Groups::default()
        }
    }

    /// Returns the groups that are not being removed.
    pub(crate) fn running(&self) -> impl Iterator<Item = &Group> {
        self.groups.iter().filter(|group| group.state != GroupState::Removing)
    }

    pub(crate) fn master_of(&self, index: u32) -> Result<&Master, QueryError> {
        let group = self.groups.iter().find(|group| group.index == index);
        group.and_then(|group| group.master.as_ref()).ok_or(QueryError::NoMaster { index })
    }

    /// Returns the copy from the groups `from` to the group `to`, or `None` if one of their masters has no address.
    pub fn copying(&self, from: &[u32], to: u32) -> Option<MetadataCopy> {
        let master = |index| self.master_of(index).ok().cloned();
        let from = from.iter().map(|index| master(*index)).collect::<Option<_>>()?;
        Some(MetadataCopy { from, to: master(to)?, only_users: self.only_users, caller: self.caller.clone() })
    }

    /// Returns the copy that initializes a joining group from all active groups. A group whose master is down is
    /// skipped: clients still find its topics there, and the new capacity may be urgently needed.
    fn copying_to(&self, to: u32) -> Option<MetadataCopy> {
        let active =
            self.groups.iter().filter(|group| group.state == GroupState::Active && group.master_is_ready);
        let from: Vec<u32> = active.map(|group| group.index).collect();
        self.copying(&from, to).filter(|copying| !copying.from.is_empty())
    }

    /// Returns the drain target for a group, or `None` if any remaining master has no address: consumers connected to
    /// it would look idle.
    pub fn draining_of(&self, index: u32) -> Option<DrainTarget> {
        let group = self.groups.iter().find(|group| group.index == index)?;
        let stays = |other: &&Group| other.index != group.index && other.state != GroupState::Removing;
        let others = || self.groups.iter().filter(stays);
        let active = others().filter(|other| other.state == GroupState::Active);
        Some(DrainTarget {
            cluster: self.cluster.clone(),
            master: group.master.clone()?,
            other_masters: others().map(|other| other.master.clone()).collect::<Option<_>>()?,
            successors: active.map(|other| other.master.clone()).collect::<Option<_>>()?,
            name_servers: self.name_servers.clone(),
            caller: self.caller.clone(),
        })
    }
}

impl Probes {
    /// Returns the queries for these brokers, by name, and for the draining and joining groups.
    pub fn of(brokers: Vec<(String, Option<AdminPort>)>, groups: &Groups) -> Probes {
        let in_state =
            |state| groups.groups.iter().filter(move |group| group.state == state).map(|group| group.index);
        Probes {
            status: brokers,
            groups: groups.clone(),
            drains: in_state(GroupState::Draining).map(|index| (index, groups.draining_of(index))).collect(),
            copies: in_state(GroupState::Joining).map(|index| (index, groups.copying_to(index))).collect(),
            ..Probes::default()
        }
    }

    /// Queries the members' status first and their remaining messages second, so that the count is final if the status
    /// reported the group as read-only. Each query has its own timeout. Safe to cancel.
    pub async fn run(&self, members: &dyn Members) -> ProbeResults {
        // Topics are queried as soon as one broker has any, so that the timeouts for a lost node overlap.
        let (has_topics, awaited) = oneshot::channel();
        let status = self.query_brokers(members, has_topics);
        let topics =
            async { OptionFuture::from(awaited.await.ok().map(|()| members.topics(&self.groups))).await };
        // Query controllers after brokers, so that a broker is in a later epoch only if the controllers have lost
        // state.
        let status = async {
            (status.await, join_all(query_each(&self.controllers, |at| members.controller(at, None))).await)
        };
        let mounted = query_each(&self.mounted, |at| members.secret_revision(*at));
        let mounted = futures::stream::iter(mounted).buffer_unordered(MAX_CONCURRENT_PROBES).collect();
        let ((status, controllers), mounted, topics) = join3(status, mounted, topics).await;
        // Run these concurrently, because an unreachable member takes its full timeout.
        let drains = join_all(query_each(&self.drains, |draining| members.drain(draining)));
        let copies = join_all(query_each(&self.copies, |copying| members.count_missing_metadata(copying)));
        let listed_masters = self.list_masters(members, &status);
        let (drains, copies, listed_masters) = join3(drains, copies, listed_masters).await;
        ProbeResults {
            topics: topics.unwrap_or_else(|| self.topics_without_query(&status)),
            members: status,
            listed_masters,
            mounted,
            controllers: controllers.into_iter().collect(),
            drains: drains.into_iter().collect(),
            copies: copies.into_iter().collect(),
        }
    }

    async fn query_brokers(
        &self,
        members: &dyn Members,
        has_topics: oneshot::Sender<()>,
    ) -> BTreeMap<String, Observation<ObservedBroker>> {
        let queries = Vec::from_iter(query_each(&self.status, |at| members.status(at)));
        let mut pending = futures::stream::iter(queries).buffer_unordered(MAX_CONCURRENT_PROBES);
        let mut has_topics = Some(has_topics);
        let mut responses = BTreeMap::new();

        while let Some((pod, response)) = pending.next().await {
            let may_have = response.known().is_some_and(|broker| self.may_have_topics(broker));
            if let Some(sender) = has_topics.take_if(|_| may_have) {
                let _ = sender.send(());
            }
            responses.insert(pod, response);
        }
        responses
    }

    fn may_have_topics(&self, broker: &ObservedBroker) -> bool {
        // Version 0.3 does not count the topics that await consumers.
        let awaits_upgrade = self.groups.is_upgraded && broker.is_before_1();
        (broker.may_have_ordered_topics || awaits_upgrade) && !broker.follows()
    }

    /// Returns the topics of a cluster in which no broker has reported any. A silent master may still have some.
    fn topics_without_query(
        &self,
        brokers: &BTreeMap<String, Observation<ObservedBroker>>,
    ) -> ObservedTopics {
        let of_master = |group: &Group| {
            let pod = self.groups.master_pods.get(&group.index);
            let has_responded = pod.and_then(|pod| brokers.get(pod)?.known()).is_some();
            (
                group.index,
                if has_responded {
                    Observation::Known(MasterTopics::default())
                } else {
                    Observation::Unknown
                },
            )
        };
        ObservedTopics {
            masters: self.groups.running().map(of_master).collect(),
            ..ObservedTopics::default()
        }
    }

    async fn list_masters(
        &self,
        members: &dyn Members,
        brokers: &BTreeMap<String, Observation<ObservedBroker>>,
    ) -> BTreeMap<String, Observation<BTreeSet<String>>> {
        if brokers.values().all(|response| response.known().is_some()) {
            return BTreeMap::new();
        }
        join_all(query_each(&self.name_servers, |at| members.listed_masters(at))).await.into_iter().collect()
    }
}

fn follows_archive(status: &GroupStatus) -> bool {
    let mut roles = status.members.iter().filter_map(|member| member.role.as_deref()).peekable();
    roles.peek().is_some() && roles.all(|role| ["standby", "restoring"].contains(&role))
}

fn query_each<'a, K: Clone + Send, Q, T: 'a>(
    probes: &'a [(K, Option<Q>)],
    query: impl Fn(&Q) -> BoxFuture<'a, Observation<T>>,
) -> impl Iterator<Item = impl Future<Output = (K, Observation<T>)>> {
    probes.iter().map(move |(of, probe)| {
        let response = OptionFuture::from(probe.as_ref().map(&query));
        async move { (of.clone(), response.await.unwrap_or_default()) }
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use futures::FutureExt;
    use planner::observed::ExclusiveMetadata;

    use super::*;
    use crate::{Master, Token, UpdateError};

    /// Members that yield once per query, and log when each query starts and ends.
    #[derive(Default)]
    struct Slow(Mutex<Vec<&'static str>>);

    impl Slow {
        fn respond<T>(&self, begin: &'static str, end: &'static str) -> BoxFuture<'_, Observation<T>> {
            async move {
                self.0.lock().unwrap().push(begin);
                tokio::task::yield_now().await;
                self.0.lock().unwrap().push(end);
                Observation::Unknown
            }
            .boxed()
        }
    }

    impl Members for Slow {
        fn status(&self, _: &AdminPort) -> BoxFuture<'_, Observation<ObservedBroker>> {
            self.respond("status?", "status")
        }

        fn listed_masters(&self, _: &NameServer) -> BoxFuture<'_, Observation<BTreeSet<String>>> {
            unreachable!()
        }

        fn secret_revision(&self, _: SocketAddr) -> BoxFuture<'_, Observation<i64>> {
            unreachable!()
        }

        fn controller(
            &self,
            _: &AdminPort,
            _: Option<u64>,
        ) -> BoxFuture<'_, Observation<ObservedController>> {
            unreachable!()
        }

        fn order(
            &self,
            _: &AdminPort,
            _: &planner::step::ControllerCommand,
        ) -> BoxFuture<'_, Result<(), UpdateError>> {
            unreachable!()
        }

        fn topics(&self, _: &Groups) -> BoxFuture<'_, ObservedTopics> {
            unreachable!()
        }

        fn change_queue_lists(
            &self,
            _: &Groups,
            _: &[planner::queue_lists::ListChange],
        ) -> BoxFuture<'_, BTreeMap<String, String>> {
            unreachable!()
        }

        fn drain(&self, _: &DrainTarget) -> BoxFuture<'_, Observation<ObservedDrain>> {
            self.respond("drain?", "drain")
        }

        fn count_missing_metadata(&self, _: &MetadataCopy) -> BoxFuture<'_, Observation<u32>> {
            self.respond("copies?", "copies")
        }

        fn push(
            &self,
            _: &AdminPort,
            _: &BTreeMap<String, String>,
        ) -> BoxFuture<'_, Result<(), UpdateError>> {
            unreachable!()
        }

        fn copy_metadata(&self, _: &MetadataCopy) -> BoxFuture<'_, Result<u32, UpdateError>> {
            unreachable!()
        }

        fn copy_exclusive_metadata(
            &self,
            _: &DrainTarget,
            _: &ExclusiveMetadata,
        ) -> BoxFuture<'_, Result<u32, UpdateError>> {
            unreachable!()
        }
    }

    #[test]
    fn joining_group_copies_from_active_groups_with_a_ready_master() {
        use GroupState::{Active, Draining, Joining};
        let group = |index: u32, state: GroupState, ready: bool| {
            let master = Master { name: format!("g{index}"), address: String::new() };
            Group { index, state, master: Some(master), master_is_ready: ready, follows_archive: false }
        };
        let of = |groups: Vec<Group>| {
            let groups = Groups { groups, ..Groups::default() };
            let probes = Probes::of(Vec::new(), &groups);
            let of = |copying: MetadataCopy| {
                copying.from.into_iter().map(|master| master.name).collect::<Vec<_>>()
            };
            probes.copies.into_iter().map(|(to, copying)| (to, copying.map(of))).collect::<Vec<_>>()
        };
        let names = |names: &[&str]| Some(names.iter().map(|name| (*name).to_owned()).collect());
        let groups = [
            group(0, Active, true),
            group(1, Draining, true),
            group(2, Active, true),
            group(3, Active, false),
        ];
        let joins = || group(4, Joining, true);
        assert_eq!(of(groups.into_iter().chain([joins()]).collect()), [(4, names(&["g0", "g2"]))]);
        assert_eq!(of(vec![group(3, Active, false), joins()]), [(4, None)]);
    }

    /// Otherwise a message could arrive after the count but before the group reports that it is read-only.
    #[tokio::test]
    async fn remaining_messages_are_queried_after_the_status() {
        let master = Master { name: "g".to_owned(), address: String::new() };
        let copying = MetadataCopy {
            from: vec![master.clone()],
            to: master.clone(),
            only_users: false,
            caller: Caller::default(),
        };
        let draining = DrainTarget {
            cluster: String::new(),
            master,
            other_masters: vec![],
            successors: vec![],
            name_servers: vec![],
            caller: Caller::default(),
        };
        let port = AdminPort {
            address: ([127, 0, 0, 1], 1).into(),
            token: Token(String::new()),
            caller: Caller::default(),
        };
        let probes = Probes {
            controllers: Vec::new(),
            name_servers: Vec::new(),
            mounted: Vec::new(),
            groups: Groups::default(),
            status: vec![("g-0".to_owned(), Some(port)), ("nowhere".to_owned(), None)],
            drains: vec![(0, Some(draining)), (1, None)],
            copies: vec![(2, Some(copying.clone())), (3, Some(copying)), (4, None)],
        };
        let members = Slow::default();
        let responses = probes.run(&members).await;
        let expected = ["drain?", "copies?", "copies?", "drain", "copies", "copies"];
        assert_eq!(*members.0.lock().unwrap(), [&["status?", "status"], &expected[..]].concat());
        assert_eq!(responses.members["nowhere"], Observation::Unknown);
        assert_eq!(
            responses.drains.keys().chain(responses.copies.keys()).collect::<Vec<_>>(),
            [&0, &1, &2, &3, &4]
        );
    }
}
