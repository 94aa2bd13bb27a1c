//! The leader loop. Checks every group after each heartbeat, closed connection and committed entry, proposes elections,
//! and notifies brokers and watchers of changes. On a follower it only updates readiness.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use daemon::health::Health;
use protocol::bodies::controller_status::GroupStatus;
use protocol::bodies::failover::LogEnd;
use tokio::task::JoinSet;
use tracing::{debug, info};

use crate::controller::Controller;
use crate::election::{self, Decision};
use crate::liveness::{Liveness, View};
use crate::state::Command;
use crate::status;

/// Upper limit for the delay in detecting a silent member.
const LOOK_EVERY: Duration = Duration::from_millis(100);
const LOOK_SOON: Duration = Duration::from_millis(10);
/// If the loop has not run for this long, unread heartbeats may be queued.
const STALL: Duration = Duration::from_secs(1);

struct Leader {
    controller: Arc<Controller>,
    /// Running proposals. Each task returns the name of its group.
    proposals: JoinSet<String>,
    /// Groups with a proposal in flight.
    proposing: BTreeSet<String>,
    /// Status of each group at the last check, without log ends. `None` while this controller is not the leader.
    seen: Option<BTreeMap<String, GroupStatus>>,
    looked: Instant,
    pause: Duration,
}

/// Runs the leader loop until the controller stops.
pub async fn run(controller: Arc<Controller>, health: Health) {
    let mut state = controller.node.state_changes();
    let mut leader = Leader {
        controller: controller.clone(),
        proposals: JoinSet::new(),
        proposing: BTreeSet::new(),
        seen: None,
        looked: Instant::now(),
        pause: LOOK_EVERY,
    };
    loop {
        leader.look();
        match status::readiness(&controller) {
            Ok(()) => health.set_ready(),
            Err(why) => health.set_not_ready(why),
        }
        health.beat();
        tokio::select! {
            () = controller.news.notified() => {}
            Ok(()) = state.changed() => {}
            Some(ended) = leader.proposals.join_next() => {
                let Ok(group) = ended else { return };
                leader.proposing.remove(&group);
            }
            () = tokio::time::sleep(leader.pause) => {}
        }
    }
}

impl Leader {
    fn look(&mut self) {
        let controller = self.controller.clone();
        let resumes = self.seen.is_none() || self.looked.elapsed() > STALL;
        (self.looked, self.pause) = (Instant::now(), LOOK_EVERY);
        let look_at = |name: &String| {
            let status = controller.with_group(name, |liveness, view| {
                if resumes {
                    liveness.on_resume(view.now);
                }
                self.decide(liveness, view);
                self.announce(liveness, view)
            });
            Some((name.clone(), status.ok()?))
        };
        let seen = controller
            .check_leads()
            .ok()
            .map(|()| controller.node.state().groups.keys().filter_map(look_at).collect());
        match (&self.seen, &seen) {
            (None, Some(_)) => info!(term = controller.node.standing().term, "this controller leads"),
            (Some(_), None) => info!("this controller leads no more"),
            _ => {}
        }
        if seen != self.seen {
            self.seen = seen;
            controller.revision.send_modify(|revision| *revision += 1);
        }
    }

    fn decide(&mut self, liveness: &mut Liveness, view: View<'_>) {
        match election::decide(liveness, view) {
            Decision::Elect(elect) => return self.propose(&view.group.name, Command::Elect(elect)),
            Decision::Poll => {
                self.controller.notify(liveness, view.group);
                self.pause = Duration::ZERO;
            }
            Decision::Soon => self.pause = self.pause.min(LOOK_SOON),
            Decision::Keep | Decision::Blocked(_) => {}
        }
        if let Some(report) = liveness.decide_report(view) {
            self.propose(&view.group.name, report);
        }
    }

    fn announce(&self, liveness: &Liveness, view: View<'_>) -> GroupStatus {
        let mut status = status::of_group(liveness, view);
        status.members.iter_mut().for_each(|member| member.log = LogEnd::default());
        let before = self.seen.as_ref().and_then(|seen| seen.get(&view.group.name));
        if before.is_none_or(|before| before.state != status.state) {
            self.controller.notify(liveness, view.group);
        }
        if let Some(why) = &status.waiting_for
            && before.is_none_or(|before| before.waiting_for != status.waiting_for)
        {
            info!(group = view.group.name, "{why}");
        }
        status
    }

    fn propose(&mut self, group: &str, command: Command) {
        if !self.proposing.insert(group.to_owned()) {
            return;
        }
        let (controller, group) = (self.controller.clone(), group.to_owned());
        self.proposals.spawn(async move {
            let agreed = match command {
                Command::Elect(elect) => controller.elect(elect).await,
                other => controller.node.propose(other).await.map(drop),
            };
            if let Err(why) = agreed {
                debug!(group, "a proposal failed and is decided anew: {why}");
                tokio::time::sleep(LOOK_SOON).await;
            }
            group
        });
    }
}
