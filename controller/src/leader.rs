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
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
const SHORT_CHECK_INTERVAL: Duration = Duration::from_millis(10);
/// On a follower, Raft's ticks wake the loop. This keeps the process live while Raft waits for the disk.
const FOLLOWER_INTERVAL: Duration = Duration::from_secs(1);
/// If the loop has not run for this long, unread heartbeats may be queued.
const STALL_THRESHOLD: Duration = Duration::from_secs(1);

struct Leader {
    controller: Arc<Controller>,
    /// Running proposals. Each task returns the name of its group.
    proposals: JoinSet<String>,
    /// Groups with a proposal in flight.
    proposing: BTreeSet<String>,
    /// Status of each group at the last check, without log ends. `None` while this controller is not the leader.
    last_status: Option<BTreeMap<String, GroupStatus>>,
    last_check: Instant,
    pause: Duration,
}

/// Runs the leader loop until the controller stops.
pub async fn run(controller: Arc<Controller>, health: Health) {
    let mut state = controller.node.state_changes();
    let mut raft = controller.node.activity();
    let mut leader = Leader {
        controller: controller.clone(),
        proposals: JoinSet::new(),
        proposing: BTreeSet::new(),
        last_status: None,
        last_check: Instant::now(),
        pause: CHECK_INTERVAL,
    };

    loop {
        let is_leader = raft.borrow_and_update().state.is_leader();
        leader.check_groups();
        match status::readiness(&controller) {
            Ok(()) => health.set_ready(),
            Err(why) => health.set_not_ready(why),
        }
        health.beat();

        let pause = if is_leader { leader.pause } else { FOLLOWER_INTERVAL };
        tokio::select! {
            Ok(()) = raft.changed(), if !is_leader => {}
            () = controller.wakeup.notified() => {}
            Ok(()) = state.changed() => {}
            Some(ended) = leader.proposals.join_next() => {
                let Ok(group) = ended else { return };
                leader.proposing.remove(&group);
            }
            () = tokio::time::sleep(pause) => {}
        }
    }
}

impl Leader {
    fn check_groups(&mut self) {
        let controller = self.controller.clone();
        let resumes = self.last_status.is_none() || self.last_check.elapsed() > STALL_THRESHOLD;
        self.last_check = Instant::now();
        self.pause = CHECK_INTERVAL;

        let check_group = |name: &String| {
            let status = controller.with_group(name, |liveness, view| {
                if resumes {
                    liveness.on_resume(view.now);
                }
                self.decide(liveness, view);
                self.announce(liveness, view)
            });
            Some((name.clone(), status.ok()?))
        };
        let last_status = controller
            .check_leader()
            .ok()
            .map(|()| controller.node.state().groups.keys().filter_map(check_group).collect());

        match (&self.last_status, &last_status) {
            (None, Some(_)) => {
                info!(term = controller.node.raft_status().term, "this controller is the leader")
            }
            (Some(_), None) => info!("this controller is no longer the leader"),
            _ => {}
        }
        if last_status != self.last_status {
            self.last_status = last_status;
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
            Decision::Soon => self.pause = self.pause.min(SHORT_CHECK_INTERVAL),
            Decision::Keep | Decision::Blocked(_) => {}
        }

        if let Some(report) = liveness.decide_report(view) {
            self.propose(&view.group.name, report);
        }
    }

    fn announce(&self, liveness: &Liveness, view: View<'_>) -> GroupStatus {
        let mut status = status::of_group(liveness, view);
        status.members.iter_mut().for_each(|member| member.log = LogEnd::default());

        let before = self.last_status.as_ref().and_then(|last_status| last_status.get(&view.group.name));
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

        let controller = self.controller.clone();
        let group = group.to_owned();
        self.proposals.spawn(async move {
            let committed = match command {
                Command::Elect(elect) => controller.elect(elect).await,
                other => controller.node.propose(other).await.map(drop),
            };
            if let Err(why) = committed {
                debug!(group, "proposal failed, deciding again: {why}");
                tokio::time::sleep(SHORT_CHECK_INTERVAL).await;
            }
            group
        });
    }
}
