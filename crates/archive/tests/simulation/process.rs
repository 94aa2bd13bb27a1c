//! A broker's process, as the host of the production roles.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use archive::claim::{Identity, Record};
use archive::entry::Term;
use archive::roles::demotion::Cause;
use archive::roles::{Host, Saved, Settings, View, Work, standby, start};
use archive::{Archive, Location, Result, State};
use tokio::time::Instant;

use crate::disk::SEGMENT;
use crate::mutants::Mutant::*;
use crate::world::{GROUP, Handle, INTERVAL, World};

/// Starts a broker's process.
pub async fn start(broker: Handle) {
    let id = broker.id;
    let ended_claim = broker.world().ended_claim_of(id);

    if start::must_follow(&broker).await {
        let note = || {
            let activity = broker.activity().clone();
            if let Some((e, _)) = activity.failure {
                broker.world().note(format_args!("broker {id} cannot follow: {e}"));
            }
        };
        standby::run(&broker, note).await;
        standby::end(&broker);
    }

    let mut world = broker.world();
    world.note(format_args!("broker {id} serves"));
    world.check_start(id, ended_claim);
    world.brokers[id].is_serving = true;
    world.begin_generation(id, None);
}

impl World {
    pub fn owner_of(&self, id: usize) -> String {
        self.brokers[id].disk.record.owner.clone().unwrap_or_else(|| self.sites[id / 2].owner.clone())
    }
}

impl Handle {
    /// Returns whether the broker still has the role for which this handle was made.
    pub fn is_of_current_role(&self) -> bool {
        self.world().brokers[self.id].generation == self.generation
    }
}

impl Host for Handle {
    /// The broker's 1 s would make outages expensive.
    const TICK: Duration = Duration::from_secs(5);

    fn settings(&self) -> Settings {
        let world = self.world();
        let site = &world.sites[self.id / 2];
        let broker = &world.brokers[self.id];
        let record = &broker.disk.record;
        let is_undecided = !broker.is_serving && record.claim.is_some() && !record.demoted;
        let primary = if is_undecided && world.breaks(ServesUnread) { site.name } else { site.primary };

        let identity = Identity {
            owner: site.owner.clone(),
            cluster: "orders".to_owned(),
            segment_bytes: SEGMENT,
            site: site.name.to_owned(),
            primary: primary.to_owned(),
            displace: site.displace.clone(),
            accepted_until_ms: None,
            restore_ms: site.restore_ms,
        };
        Settings {
            name: GROUP.to_owned(),
            location: Location { url: "memory://".to_owned(), ..Location::default() },
            identity,
            interval: INTERVAL,
            max_lag: world.max_lag,
            rejoin: site.rejoin.clone(),
            handover: if world.breaks(HandsOverUnchecked) {
                record.token().unwrap_or_default()
            } else {
                String::new()
            },
            ..Settings::default()
        }
    }

    fn work(&self) -> &Work {
        &self.work
    }

    fn open(&self, _: &Location) -> Result<Archive> {
        Ok(self.group().archive().clone())
    }

    fn nonce(&self) -> u64 {
        self.world().random.bits()
    }

    fn now_ms(&self) -> i64 {
        self.world().clock_ms(self.id)
    }

    async fn until_configured(&self) {}

    fn saved(&self) -> Saved {
        let world = self.world();
        let disk = &world.brokers[self.id].disk;
        let demoted = disk.record.demoted
            && !(world.brokers[self.id].late_from.is_some() && world.breaks(TrustsOlderCopy));
        Saved {
            record: Record { demoted, ..disk.record.clone() },
            restored_end: disk.restored_end,
            ..Saved::default()
        }
    }

    fn save(&self, edit: impl FnOnce(&mut Saved)) -> io::Result<()> {
        let mut saved = self.saved();
        let was_following = saved.record.following;
        edit(&mut saved);

        let world = &mut *self.world();
        saved.record.following |= saved.record.demoted && world.breaks(CutsStranded);
        saved.record.demoted &= !(world.brokers[self.id].is_serving && world.breaks(ForgetsDemotion));

        let broker = &mut world.brokers[self.id];
        if was_following && !saved.record.following {
            // The planner drops the time once the broker group has served.
            world.sites[self.id / 2].restore_ms = None;
            broker.confirmed = broker.disk.end();
        }
        broker.disk.record = saved.record;
        broker.disk.restored_end = saved.restored_end;
        Ok(())
    }

    fn flush(&self) -> io::Result<()> {
        Ok(())
    }

    fn first_damage(&self) -> Option<u64> {
        None
    }

    fn view(&self) -> View {
        let state = self.world().brokers[self.id].view.clone();
        let known = state.zip(self.work.journal());
        known.map_or(View::Unknown, |(state, journal)| View::Known { group: journal.group().clone(), state })
    }

    fn publish(&self, view: View) {
        let state: Option<Arc<State>> = match view {
            View::Known { state, .. } => Some(state),
            View::Off | View::Unknown => None,
        };
        if let Some(state) = &state {
            self.world().check_view(self.id, state);
        }
        if self.is_of_current_role() {
            self.world().brokers[self.id].view = state;
        }
    }

    fn set_packed_end(&self, end: u64) {
        if self.is_of_current_role() {
            self.world().brokers[self.id].disk.record.packed_end = end;
        }
    }

    fn promised_epoch(&self) -> Option<u64> {
        Some(self.world().brokers[self.id].disk.promised)
    }

    fn last_epoch(&self) -> u64 {
        let world = self.world();
        let disk = &world.brokers[self.id].disk;
        let last = disk.tip.map(|tip| &world.ledger.nodes[tip]).filter(|_| !world.breaks(IgnoresLaterMaster));
        // Records that came from the archive have the epoch of the last one that did not.
        last.filter(|last| last.claim == disk.record.claim).map_or(0, |last| last.epoch)
    }

    fn adopt_segment_bytes(&self, _: u64) -> io::Result<()> {
        Ok(())
    }

    fn adopt_epochs(&self, term: &Term) -> io::Result<()> {
        let disk = &mut self.world().brokers[self.id].disk;
        disk.is_unclean = true;
        disk.promised = disk.promised.max(term.epoch);
        Ok(())
    }

    fn renew_lease(&self, at: Instant) {
        let mut world = self.world();
        let at = if world.breaks(LeaseFromAnswer) { Instant::now() } else { at };
        world.brokers[self.id].lease = world.brokers[self.id].lease.max(Some(at));
    }

    fn reject_sends(&self) {
        self.world().brokers[self.id].is_stopping = true;
    }

    fn restart(&self, cause: &Cause) {
        self.world().on_demoted(self.id, cause);
    }

    async fn ended_claims(&self) -> Vec<Option<String>> {
        let world = self.world();
        let broker = &world.brokers[self.id];
        let is_deaf =
            broker.lead.as_ref().is_some_and(|lead| lead.may_accept) && world.breaks(MasterStopsAsking);
        let trusts_copy = broker.late_from.is_some() && world.breaks(TrustsOlderCopy);
        if broker.is_isolated || is_deaf || trusts_copy {
            Vec::new()
        } else {
            vec![world.sites[self.id / 2].announced.clone()]
        }
    }

    async fn announce_ended_claim(&self, token: &str) {
        let mut world = self.world();
        let broker = &world.brokers[self.id];
        let omission = if broker.is_serving { ExitsUnannounced } else { AnnouncesOnce };
        if !broker.is_isolated && !world.breaks(omission) {
            world.sites[self.id / 2].announced = Some(token.to_owned());
        }
    }

    fn on_caught_up(&self, state: &State, time_ms: Option<i64>) {
        let mut world = self.world();
        let checked = world.check_follower(self.id, state, time_ms);
        checked.unwrap_or_else(|why| world.fail(format!("follower {}: {why}", self.id)));
    }
}
