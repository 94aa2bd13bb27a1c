//! The queries that are sent to a cluster's members before each plan, their order, and their results.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use futures::StreamExt;
use futures::future::{BoxFuture, OptionFuture, join, join_all};
use planner::facts::{Answer, ControllerFacts, DrainFacts, GroupState, GroupStatus, MemberFacts, PodFacts};

use crate::{AdminPort, Caller, Copying, Draining, Master, Members};

/// The maximum number of concurrent status queries to one cluster.
const MOST_ASKED_AT_A_TIME: usize = 32;

/// The broker groups recorded in a cluster's status, with their addresses.
#[derive(Debug, Default)]
pub struct Groups {
    /// See [`DrainTarget::cluster`].
    pub cluster: String,
    pub groups: Vec<Group>,
    /// See [`DrainTarget::name_servers`].
    pub name_servers: Vec<String>,
    /// See [`MetadataCopy::only_users`].
    pub only_users: bool,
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
}

/// The queries for one reconcile. An entry without an address is not queried, and its result is unknown.
#[derive(Debug, Default)]
pub struct Questions {
    /// By broker.
    pub status: Vec<(String, Option<AdminPort>)>,
    /// By controller.
    pub controllers: Vec<(String, Option<AdminPort>)>,
    /// Health ports by pod, while a new revision of the Secret `<cluster>-access` is propagating.
    pub mounted: Vec<(String, Option<SocketAddr>)>,
    /// By index of each draining group.
    pub drains: Vec<(u32, Option<Draining>)>,
    /// By index of each joining (newly added) broker group.
    pub copies: Vec<(u32, Option<Copying>)>,
}

/// The responses of members and name servers.
#[derive(Debug, Default)]
pub struct Answers {
    /// By broker.
    pub members: BTreeMap<String, Answer<MemberFacts>>,
    /// By controller.
    pub controllers: BTreeMap<String, Answer<ControllerFacts>>,
    /// The loaded revision of the Secret `<cluster>-access`, by pod.
    pub mounted: BTreeMap<String, Answer<i64>>,
    /// By index of each draining broker group.
    pub drains: BTreeMap<u32, Answer<DrainFacts>>,
    /// The number of topics, consumer groups and users that each joining broker group still lacks.
    pub copies: BTreeMap<u32, Answer<u32>>,
}

impl Groups {
    /// Builds the groups from the recorded status. `master` returns the master pod of the group with an index, and its
    /// client address.
    pub fn of<'a>(
        cluster: String,
        recorded: &[GroupStatus],
        master: impl Fn(u32) -> Option<(&'a PodFacts, Option<SocketAddr>)>,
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
            })
        };
        Groups {
            cluster,
            groups: recorded.iter().filter_map(group).collect(),
            name_servers: name_servers.map(|address| address.to_string()).collect(),
            ..Groups::default()
        }
    }

    /// Returns the copy from the groups `from` to the group `to`, or `None` if one of their masters has no address.
    pub fn copying(&self, from: &[u32], to: u32) -> Option<Copying> {
        let master = |index| self.groups.iter().find(|group| group.index == index)?.master.clone();
        let from = from.iter().map(|index| master(*index)).collect::<Option<_>>()?;
        Some(Copying { from, to: master(to)?, only_users: self.only_users, caller: self.caller.clone() })
    }

    /// Returns the copy that initializes a joining group from all active groups. A group whose master is down is
    /// skipped: clients still find its topics there, and the new capacity may be urgently needed.
    fn copying_to(&self, to: u32) -> Option<Copying> {
        let active =
            self.groups.iter().filter(|group| group.state == GroupState::Active && group.master_is_ready);
        let from: Vec<u32> = active.map(|group| group.index).collect();
        self.copying(&from, to).filter(|copying| !copying.from.is_empty())
    }

    /// Returns who knows what the group of this number still holds, and who is to have what only it has.
    pub fn draining_of(&self, index: u32) -> Option<Draining> {
        self.draining(self.groups.iter().find(|group| group.index == index)?)
    }

    /// Returns who knows what a group still holds. One that cannot be asked would make consumers look idle, so then nobody
    /// is.
    fn draining(&self, group: &Group) -> Option<Draining> {
        let stays = |other: &&Group| other.index != group.index && other.state != GroupState::Removing;
        let others = || self.groups.iter().filter(stays);
        let masters = |of: Vec<&Group>| of.into_iter().map(|other| other.master.clone()).collect();
        let other_masters: Option<Vec<Master>> = masters(others().collect());
        let heirs: Option<Vec<Master>> =
            masters(others().filter(|other| other.state == GroupState::Active).collect());
        Some(Draining {
            cluster: self.cluster.clone(),
            master: group.master.clone()?,
            other_masters: other_masters?,
            heirs: heirs?,
            name_servers: self.name_servers.clone(),
            caller: self.caller.clone(),
        })
    }
}

impl Questions {
    /// Returns what there is to ask these brokers, by name, and groups.
    pub fn of(brokers: Vec<(String, Option<AdminPort>)>, of: &Groups) -> Questions {
        let in_state = |state| of.groups.iter().filter(move |group| group.state == state);
        Questions {
            status: brokers,
            mounted: Vec::new(),
            controllers: Vec::new(),
            drains: in_state(GroupState::Draining).map(|group| (group.index, of.draining(group))).collect(),
            copies: in_state(GroupState::Joining)
                .map(|group| (group.index, of.copying_to(group.index)))
                .collect(),
        }
    }

    /// Queries the members' status first and their remaining messages second, so that the count is final if the status
    /// reported the group as read-only. Each query has its own timeout. Safe to cancel.
    pub async fn ask(&self, members: &dyn Members) -> Answers {
        let status = asked(&self.status, |at| members.status(at));
        let status = futures::stream::iter(status).buffer_unordered(MOST_ASKED_AT_A_TIME).collect();
        // Query controllers after brokers, so that a broker is in a later epoch only if the controllers have lost
        // state.
        let status = async {
            (status.await, join_all(asked(&self.controllers, |at| members.controller(at, None))).await)
        };
        let mounted = asked(&self.mounted, |at| members.mounted(*at));
        let mounted = futures::stream::iter(mounted).buffer_unordered(MOST_ASKED_AT_A_TIME).collect();
        let ((status, controllers), mounted) = join(status, mounted).await;
        // Run these concurrently, because an unreachable member takes its full timeout.
        let drains = join_all(asked(&self.drains, |draining| members.drain(draining)));
        let copies = join_all(asked(&self.copies, |copying| members.copies(copying)));
        let (drains, copies) = join(drains, copies).await;
        Answers {
            members: status,
            mounted,
            controllers: controllers.into_iter().collect(),
            drains: drains.into_iter().collect(),
            copies: copies.into_iter().collect(),
        }
    }
}

fn asked<'a, K: Clone + Send, Q, T: 'a>(
    questions: &'a [(K, Option<Q>)],
    ask: impl Fn(&Q) -> BoxFuture<'a, Answer<T>>,
) -> impl Iterator<Item = impl Future<Output = (K, Answer<T>)>> {
    questions.iter().map(move |(of, question)| {
        let answer = OptionFuture::from(question.as_ref().map(&ask));
        async move { (of.clone(), answer.await.unwrap_or_default()) }
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use futures::FutureExt;
    use planner::facts::OnlyHere;

    use super::*;
    use crate::{Master, TellError, Token};

    /// Members that yield once per query, and log when each query starts and ends.
    #[derive(Default)]
    struct Slow(Mutex<Vec<&'static str>>);

    impl Slow {
        fn say<T>(&self, begin: &'static str, end: &'static str) -> BoxFuture<'_, Answer<T>> {
            async move {
                self.0.lock().unwrap().push(begin);
                tokio::task::yield_now().await;
                self.0.lock().unwrap().push(end);
                Answer::Unknown
            }
            .boxed()
        }
    }

    impl Members for Slow {
        fn status(&self, _: &AdminPort) -> BoxFuture<'_, Answer<MemberFacts>> {
            self.say("status?", "status")
        }

        fn mounted(&self, _: SocketAddr) -> BoxFuture<'_, Answer<i64>> {
            unreachable!()
        }

        fn controller(&self, _: &AdminPort, _: Option<u64>) -> BoxFuture<'_, Answer<ControllerFacts>> {
            unreachable!()
        }

        fn order(&self, _: &AdminPort, _: &planner::step::Order) -> BoxFuture<'_, Result<(), TellError>> {
            unreachable!()
        }

        fn drain(&self, _: &Draining) -> BoxFuture<'_, Answer<DrainFacts>> {
            self.say("drain?", "drain")
        }

        fn copies(&self, _: &Copying) -> BoxFuture<'_, Answer<u32>> {
            self.say("copies?", "copies")
        }

        fn push(&self, _: &AdminPort, _: &BTreeMap<String, String>) -> BoxFuture<'_, Result<(), TellError>> {
            unreachable!()
        }

        fn copy_metadata(&self, _: &Copying) -> BoxFuture<'_, Result<u32, TellError>> {
            unreachable!()
        }

        fn hand_over(&self, _: &Draining, _: &OnlyHere) -> BoxFuture<'_, Result<u32, TellError>> {
            unreachable!()
        }
    }

    #[test]
    fn a_group_that_joins_gets_what_all_have_that_take_messages_and_run() {
        use GroupState::{Active, Draining, Joining};
        let group = |index: u32, state: GroupState, ready: bool| {
            let master = Master { name: format!("g{index}"), address: String::new() };
            Group { index, state, master: Some(master), master_is_ready: ready }
        };
        let of = |groups: Vec<Group>| {
            let groups = Groups { groups, ..Groups::default() };
            let questions = Questions::of(Vec::new(), &groups);
            let of =
                |copying: Copying| copying.from.into_iter().map(|master| master.name).collect::<Vec<_>>();
            questions.copies.into_iter().map(|(to, copying)| (to, copying.map(of))).collect::<Vec<_>>()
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
    async fn what_a_group_holds_is_looked_for_after_it_said_whether_it_takes_messages() {
        let master = Master { name: "g".to_owned(), address: String::new() };
        let copying = Copying {
            from: vec![master.clone()],
            to: master.clone(),
            only_users: false,
            caller: Caller::default(),
        };
        let draining = Draining {
            cluster: String::new(),
            master,
            other_masters: vec![],
            heirs: vec![],
            name_servers: vec![],
            caller: Caller::default(),
        };
        let port = AdminPort {
            address: ([127, 0, 0, 1], 1).into(),
            token: Token(String::new()),
            caller: Caller::default(),
        };
        let questions = Questions {
            controllers: Vec::new(),
            mounted: Vec::new(),
            status: vec![("g-0".to_owned(), Some(port)), ("nowhere".to_owned(), None)],
            drains: vec![(0, Some(draining)), (1, None)],
            copies: vec![(2, Some(copying.clone())), (3, Some(copying)), (4, None)],
        };
        let members = Slow::default();
        let answers = questions.ask(&members).await;
        let said = ["drain?", "copies?", "copies?", "drain", "copies", "copies"];
        assert_eq!(*members.0.lock().unwrap(), [&["status?", "status"], &said[..]].concat());
        assert_eq!(answers.members["nowhere"], Answer::Unknown);
        assert_eq!(
            answers.drains.keys().chain(answers.copies.keys()).collect::<Vec<_>>(),
            [&0, &1, &2, &3, &4]
        );
    }
}
