//! The replicated state of the controllers and the commands that change it. Uses no clock and no randomness, so every
//! controller reaches the same state. A command carries the version that it was decided on, and a stale command changes
//! nothing.
//!
//! State and commands are stored as JSON, so a new field needs a default.

mod alter_set;
mod elect;
mod forget;
mod invariants;
mod register;

use std::collections::BTreeMap;

pub use elect::Elect;
use protocol::bodies::controller_status::Failover;
use protocol::bodies::failover::{AlterSyncStateSet, GroupState, MemberId, Register, Sender};
use serde::{Deserialize, Serialize};

pub use settings::controller::MAX_MEMBERS;

/// The replicated state.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct State {
    /// The broker groups, by name.
    pub groups: BTreeMap<String, Group>,
    #[serde(rename = "last_life")]
    last_incarnation: u64,
}

/// One broker group.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Group {
    /// The group's `brokerName`.
    pub name: String,
    /// The state that is sent to the group's brokers. Its version also increases when `members` changes.
    pub state: GroupState,
    /// The version at which the group was created.
    pub first_version: u64,
    /// The registered members.
    pub members: BTreeMap<MemberId, Member>,
    /// The last change of master.
    pub last_failover: Option<Failover>,
    /// The changes of master before the last one, the oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub earlier_failovers: Vec<Failover>,
}

/// A member, as of its last registration.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Member {
    /// The incarnation, which identifies the member's latest process.
    #[serde(rename = "life")]
    pub incarnation: u64,
    /// The id of the store that the member is bound to.
    pub store_id: String,
    /// The address at which other members reach it.
    pub address: String,
    /// The latest epoch in which it was a master or a slave.
    pub promised: u64,
}

/// An entry of the Raft log. Times are Unix milliseconds on the proposer's clock.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Registers a broker and assigns it a new incarnation.
    Register { request: Register, at_ms: u64 },
    /// Elects a master, which starts a new epoch.
    Elect(Elect),
    /// Changes the sync state set at its master's request.
    AlterSet {
        request: AlterSyncStateSet,
        #[serde(rename = "floor")]
        min_in_sync: usize,
    },
    /// Records when the master of an epoch could first acknowledge writes.
    Writable { group: String, epoch: u64, at_ms: u64 },
    /// Removes a member if it has this store id.
    Forget { group: String, member: MemberId, store_id: String },
    /// Removes a group.
    ForgetGroup { group: String, version: u64 },
}

/// The result of a successful command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Applied {
    /// The command was applied, or had been applied earlier.
    Done,
    /// The broker was assigned this incarnation.
    Registered(u64),
}

/// The reason why a command changed nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Rejected {
    /// The command was decided on an outdated version of the group.
    #[error("the group has changed in the meantime; try again")]
    Stale,
    /// The command would violate an invariant.
    #[error("{0}")]
    Invalid(String),
}

impl State {
    /// Applies a command.
    ///
    /// # Errors
    /// [`Rejected`]. The state is unchanged.
    pub fn apply(&mut self, command: &Command) -> Result<Applied, Rejected> {
        match command {
            Command::Register { request, at_ms } => {
                return register::apply(self, request, *at_ms).map(Applied::Registered);
            }
            Command::Elect(elect) => elect::apply(self.group_mut(&elect.group)?, elect)?,
            Command::AlterSet { request, min_in_sync } => {
                alter_set::apply(self.group_mut(&request.from.group)?, request, *min_in_sync)?;
            }
            Command::Writable { group, epoch, at_ms } => {
                elect::record_writable(self.group_mut(group)?, *epoch, *at_ms);
            }
            Command::Forget { group, member, store_id } => forget::member(self, group, *member, store_id)?,
            Command::ForgetGroup { group, version } => forget::group(self, group, *version)?,
        }
        Ok(Applied::Done)
    }

    /// Tries a command on a copy of the state, before it is proposed.
    ///
    /// # Errors
    /// Those of [`State::apply`].
    ///
    /// # Panics
    /// The command is accepted but violates an invariant. [`State::apply`] does not assert this, because a panic on a
    /// committed entry would stop every controller at every start.
    pub fn validate(&self, command: &Command) -> Result<(), Rejected> {
        let mut next = self.clone();
        next.apply(command)?;

        for (name, after) in &next.groups {
            if let Some(before) = self.groups.get(name) {
                invariants::assert_preserved(before, after);
            }
        }
        Ok(())
    }

    /// Returns the sender's group, or `None` if the sender must register first.
    pub fn group_of(&self, sender: &Sender) -> Option<&Group> {
        self.groups
            .get(&sender.group)
            .filter(|group| group.has_incarnation(sender.member, sender.incarnation))
    }

    fn group_mut(&mut self, name: &str) -> Result<&mut Group, Rejected> {
        self.groups.get_mut(name).ok_or(Rejected::Stale)
    }
}

impl Group {
    /// Returns whether `incarnation` is the member's latest one.
    pub fn has_incarnation(&self, member: MemberId, incarnation: u64) -> bool {
        self.members.get(&member).is_some_and(|known| known.incarnation == incarnation)
    }

    /// Returns the elected master, unless it has registered again since the election.
    pub fn master(&self) -> Option<MemberId> {
        let master = self.state.master.as_ref()?;
        self.has_incarnation(master.member, master.incarnation).then_some(master.member)
    }

    /// Returns whether `sender` is the same process that was elected master.
    pub fn is_master(&self, sender: &Sender) -> bool {
        self.master() == Some(sender.member) && self.has_incarnation(sender.member, sender.incarnation)
    }

    /// Returns whether a member is known to have every acknowledged message.
    pub fn is_complete(&self, member: MemberId) -> bool {
        self.state.set.contains(&member) && !self.state.unclean.contains(&member)
    }

    /// Returns the first epoch that neither the controllers nor any member has seen.
    pub fn next_epoch(&self) -> u64 {
        self.members.values().map(|member| member.promised).fold(self.state.epoch, u64::max).saturating_add(1)
    }
}
