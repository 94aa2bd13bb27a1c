//! Keeps a master from handing over before the other site can take over all broker groups.
//!
//! A standby that wants to be the primary signals that. A master that sees this signals in turn, and hands over when the
//! masters of all other broker groups do too. Once one broker group has moved, the others wait only for their standbys.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::Instant;

use super::signals::{Kind, PROBES, Receiver, Sender};
use crate::claim::Identity;
use crate::entry::Standing;
use crate::membership::{self, Doubt, Presence, States};
use crate::state::Ownership;
use crate::{Group, Journal, Result, State};

/// Maximum time between two signals, and between two looks for them.
pub const SIGNAL_INTERVAL: Duration = Duration::from_secs(2);

/// What a switchover waits for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Obstacle {
    /// The archive lacks too much of the log.
    Backlog,
    Standby,
    /// The master or the standby of another broker group.
    Group(String),
    Unreadable(crate::Error),
}

impl Obstacle {
    /// Describes it, with the remedy.
    pub fn describe(&self, to: &str) -> String {
        let what = match self {
            Obstacle::Backlog => "the archive has caught up".to_owned(),
            Obstacle::Standby => format!(
                "a standby there has caught up and has archive.primary set to {to}; if it does not exist yet, run: gantry handover"
            ),
            Obstacle::Group(name) => {
                format!(
                    "{name} is ready for it too, with a master here and a standby there; to skip this check, run: gantry handover"
                )
            }
            Obstacle::Unreadable(e) => format!("the other site can be checked: {e}"),
        };
        format!("messages are still accepted; the switchover to the site {to} waits until {what}")
    }
}

/// A standby's side.
#[derive(Default)]
pub struct Offer {
    sender: Sender,
    renewed_at: Option<Instant>,
}

impl Offer {
    /// Returns whether a standby would claim the archive after a handover that has not happened yet.
    pub fn is_wanted(me: &Identity, current: &Ownership) -> bool {
        me.is_primary()
            && !me.site.is_empty()
            && me.site != current.claim.site
            && me.restore_ms.is_none()
            && current.handed_over_to.is_none()
    }

    /// Signals that the standby has caught up, unless it has just done so.
    pub async fn renew(&mut self, group: &Group, site: &str, interval: Duration, nonce: u64) -> Result<()> {
        if self.renewed_at.is_none_or(|at| at.elapsed() >= interval.min(SIGNAL_INTERVAL)) {
            self.sender.renew(group, &Kind::standby(site), nonce).await?;
            self.renewed_at = Some(Instant::now());
        }
        Ok(())
    }

    /// Removes the signal. Makes no request if there is none.
    pub async fn withdraw(&mut self) {
        self.sender.withdraw().await;
    }
}

/// A master's side of a switchover to one site.
pub struct Check {
    group: Group,
    to: String,
    standby: Receiver,
    sender: Sender,
    /// One for each other broker group of the archive.
    others: BTreeMap<String, Other>,
}

struct Other {
    journal: Journal,
    master: Receiver,
    has_standby: bool,
}

impl Check {
    /// Makes no request.
    pub fn new(group: Group, to: &str) -> Check {
        Check {
            group,
            to: to.to_owned(),
            standby: Receiver::default(),
            sender: Sender::default(),
            others: BTreeMap::new(),
        }
    }

    /// Returns `None` if the master should hand over. Call it repeatedly, and only while the master could do so.
    pub async fn poll(&mut self, own: &Arc<State>, nonce: u64) -> Result<Option<Obstacle>> {
        let requested_at = Instant::now();
        let listed = self.group.list(PROBES).await?;
        self.standby.on_listed(Kind::standby(&self.to).among(&listed), requested_at);
        if !self.standby.is_fresh(Instant::now()) {
            self.withdraw().await;
            return Ok(Some(Obstacle::Standby));
        }

        let found = self.read_others(own).await?;
        if found.contains(&Found::Moved) || found.iter().all(|found| *found == Found::Removed) {
            return Ok(None);
        }

        self.sender.renew(&self.group, &Kind::master(&self.to), nonce).await?;
        let unready = self.others.keys().zip(found).find(|(_, found)| *found == Found::Unready);
        Ok(unready.map(|(name, _)| Obstacle::Group(name.clone())))
    }

    /// Tells the other masters that this one is no longer ready.
    pub async fn withdraw(&mut self) {
        self.sender.withdraw().await;
    }

    async fn read_others(&mut self, own: &Arc<State>) -> Result<Vec<Found>> {
        let mut names = self.group.archive().groups().await?;
        names.retain(|name| name != self.group.name() && may_have_master(own, name));
        self.others.retain(|name, _| names.contains(name));
        for name in names {
            let journal = Journal::new(self.group.archive().group(&name));
            self.others.entry(name).or_insert(Other {
                journal,
                master: Receiver::default(),
                has_standby: false,
            });
        }

        let reads = Vec::from_iter(self.others.values_mut().map(|other| other.read(&self.to)));
        try_join_all(reads).await?;

        let mut states = States::from([(self.group.name().to_owned(), Some(own.clone()))]);
        states.extend(
            self.others.iter().map(|(name, other)| (name.clone(), Some(other.journal.state().clone()))),
        );
        let presence = membership::decide(&states, None);
        Ok(self
            .others
            .iter()
            .map(|(name, other)| other.decide(presence[name], &self.to, Instant::now()))
            .collect())
    }
}

/// Returns false for a broker group that the cluster is known to lack, such as that of a cancelled scale-out.
fn may_have_master(own: &State, name: &str) -> bool {
    let roster = own.timeline.snapshots.last().and_then(|last| last.roster.as_ref());
    roster.is_none_or(|roster| roster.groups.get(name).is_some_and(|standing| *standing != Standing::Missing))
}

/// How far another broker group is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Found {
    Removed,
    Unready,
    Ready,
    Moved,
}

impl Other {
    async fn read(&mut self, to: &str) -> Result<()> {
        self.journal.refresh().await?;

        let requested_at = Instant::now();
        let listed = self.journal.group().list(PROBES).await?;
        self.master.on_listed(Kind::master(to).among(&listed), requested_at);
        self.has_standby = !Kind::standby(to).among(&listed).is_empty();
        Ok(())
    }

    fn decide(&self, presence: Presence, to: &str, now: Instant) -> Found {
        let Some(current) = self.journal.state().ownership() else { return Found::Removed };
        let is_removed = match presence {
            Presence::Left | Presence::Ended { .. } => true,
            // An older release does not record a removal. If the standby has it, its master is merely down.
            Presence::Unknown(Doubt::Stopped { .. }) => !self.has_standby,
            _ => false,
        };

        if is_removed {
            Found::Removed
        } else if current.handed_over_to.as_ref().unwrap_or(&current.claim.site) == to {
            Found::Moved
        } else if self.master.is_fresh(now) {
            Found::Ready
        } else {
            Found::Unready
        }
    }
}
