//! Shared state of each member, which tasks can watch for readiness and failure.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

use manifest::Role;
use tokio::sync::watch;

/// A member that has failed permanently: it crashed too often in a row, or its settings are invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{member} has failed permanently: {how}{}; its log is {}", quoted(.last_log_line), log.display())]
pub struct MemberFailed {
    pub member: String,
    /// How its last process ended.
    pub how: String,
    /// The last line of its log, when there is one.
    pub last_log_line: Option<String>,
    pub log: PathBuf,
}

/// The state of one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MemberState {
    pub(crate) role: Role,
    /// Where processes on this machine connect.
    pub(crate) address: SocketAddr,
    /// Whether its permanent failure ends the cluster. True for the initial members.
    pub(crate) essential: bool,
    /// The process id, if the member is running.
    pub(crate) pid: Option<u32>,
    pub(crate) ready: bool,
    /// Whether it is exempt from readiness waits, as a slave that is still catching up.
    pub(crate) late: bool,
    /// Whether it reads an archive instead of serving clients, according to its last status.
    pub(crate) follows_archive: bool,
    pub(crate) failed: Option<MemberFailed>,
}

/// The states of all members, by name.
#[derive(Debug, Clone)]
pub(crate) struct MemberStates(watch::Sender<BTreeMap<String, MemberState>>);

impl MemberState {
    /// Returns the state of a member that is about to start.
    pub(crate) fn new(role: Role, address: SocketAddr) -> MemberState {
        MemberState {
            role,
            address,
            essential: true,
            pid: None,
            ready: false,
            late: false,
            follows_archive: false,
            failed: None,
        }
    }
}

impl MemberStates {
    pub(crate) fn new() -> MemberStates {
        MemberStates(watch::Sender::new(BTreeMap::new()))
    }

    /// Adds a member, or resets its state.
    pub(crate) fn add(&self, member: &str, state: MemberState) {
        self.0.send_modify(|members| {
            members.insert(member.to_owned(), state);
        });
    }

    pub(crate) fn remove(&self, member: &str) {
        self.0.send_modify(|members| {
            members.remove(member);
        });
    }

    /// Returns the addresses of all members of a role, ordered by name.
    pub(crate) fn addresses(&self, role: Role) -> Vec<SocketAddr> {
        let members = self.0.borrow();
        members.values().filter(|state| state.role == role).map(|state| state.address).collect()
    }

    /// Returns whether a member is ready.
    pub(crate) fn is_ready(&self, member: &str) -> bool {
        self.0.borrow().get(member).is_some_and(|state| state.ready)
    }

    /// Returns whether a member reads an archive instead of serving clients.
    pub(crate) fn follows_archive(&self, member: &str) -> bool {
        self.0.borrow().get(member).is_some_and(|state| state.follows_archive)
    }

    /// Updates one member's state and notifies the watchers.
    pub(crate) fn update(&self, member: &str, change: impl FnOnce(&mut MemberState)) {
        self.0.send_modify(|members| {
            if let Some(state) = members.get_mut(member) {
                change(state);
            }
        });
    }

    /// Returns the process id of a member, if it is running.
    pub(crate) fn pid(&self, member: &str) -> Option<u32> {
        self.0.borrow().get(member).and_then(|state| state.pid)
    }

    /// Waits until all members of the role are ready at once, or late; `None` is every member.
    pub(crate) async fn all_ready(&self, role: Option<Role>) {
        let matches_role = |state: &MemberState| role.is_none_or(|role| state.role == role);
        // The sender lives as long as `self`, so the wait ends only with the condition.
        let _ = self
            .0
            .subscribe()
            .wait_for(|members| {
                members.values().all(|state| state.ready || state.late || !matches_role(state))
            })
            .await;
    }

    /// Waits until one of the initial members fails permanently.
    pub(crate) async fn first_failure(&self) -> MemberFailed {
        let mut receiver = self.0.subscribe();
        loop {
            let failed = receiver
                .borrow_and_update()
                .values()
                .filter(|state| state.essential)
                .find_map(|state| state.failed.clone());
            if let Some(failed) = failed {
                return failed;
            }
            let _ = receiver.changed().await;
        }
    }
}

fn quoted(last_log_line: &Option<String>) -> String {
    last_log_line.as_ref().map(|line| format!("; last log line: {line}")).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn states() -> MemberStates {
        let states = MemberStates::new();
        for (name, role) in [("n", Role::NameServer), ("b", Role::Broker)] {
            states.add(name, MemberState::new(role, "127.0.0.1:1".parse().unwrap()));
        }
        states
    }

    #[tokio::test]
    async fn name_servers_are_ready_before_the_whole_cluster_is() {
        let states = states();
        states.update("n", |state| state.ready = true);
        states.all_ready(Some(Role::NameServer)).await;
        let whole = tokio::spawn({
            let states = states.clone();
            async move { states.all_ready(None).await }
        });
        states.update("b", |state| state.ready = true);
        whole.await.unwrap();
    }

    #[tokio::test]
    async fn late_member_is_not_waited_for() {
        let states = states();
        states.update("n", |state| state.ready = true);
        states.update("b", |state| state.late = true);
        states.all_ready(None).await;
    }

    #[tokio::test]
    async fn failure_includes_last_log_line_and_log_path() {
        let states = states();
        let failed = MemberFailed {
            member: "b".to_owned(),
            how: "exit status: 2".to_owned(),
            last_log_line: Some("listenPort=x".to_owned()),
            log: "/d/b/log".into(),
        };
        states.update("b", |state| state.failed = Some(failed.clone()));
        assert_eq!(states.first_failure().await, failed);
        assert_eq!(
            failed.to_string(),
            "b has failed permanently: exit status: 2; last log line: listenPort=x; its log is /d/b/log"
        );
    }
}
