//! Starts and stops the members' processes so that they match the pods of the model.

use std::sync::Arc;

use daemon::tasks;
use tokio::sync::watch;

use super::{Runner, Running};
use crate::member_states::MemberState;
use crate::placement::Placement;
use crate::start_error::StartError;
use crate::supervisor::Supervisor;
use crate::{files, frontends};

/// The status of a pod whose process has failed permanently and is not restarted.
const CRASH_LOOP_BACK_OFF: &str = "CrashLoopBackOff";
/// The order in which members stop. Slaves stop after masters, so that they receive the last messages. Brokers with
/// controllers stop together, or each master would hand over to the next one to stop.
const STOP_ORDER: [&str; 7] = ["gateway", "proxy", "master", "slave", "broker", "controller", "name server"];

impl Runner {
    /// Starts new members, stops terminating ones, and writes changed live settings.
    pub(super) fn run_members(&mut self) {
        let terminating: Vec<String> =
            self.model.pods().values().filter(|pod| pod.terminating).map(|pod| pod.name.clone()).collect();
        for name in terminating {
            match self.running.get(&name) {
                Some(running) if !running.ended => {
                    running.stop.send_replace(true);
                }
                // No supervisor is left to report the exit.
                _ => self.remove_member(&name),
            }
        }
        match self.new_placements() {
            Ok(placements) => placements.into_iter().for_each(|placement| self.start_added_member(placement)),
            Err(error) => self.note(error.to_string()),
        }
        self.write_live_files();
        self.console.iter().for_each(|console| console.update(&self.model, &self.layout));
    }

    /// Returns the placements of members that should be running but are not, name servers first.
    pub(super) fn new_placements(&mut self) -> Result<Vec<Placement>, StartError> {
        frontends::assign_ports(&self.model, &mut self.layout).into_iter().for_each(|note| self.note(note));
        let pods = self.model.pods_in_order().into_iter();
        pods.filter(|pod| !pod.terminating && !self.running.contains_key(&pod.name))
            .map(|pod| {
                let placed = self.layout.place(&self.model, pod);
                placed.map_err(|source| StartError::Port { member: pod.name.clone(), source })
            })
            .collect()
    }

    fn start_added_member(&mut self, placement: Placement) {
        match files::prepare(&placement) {
            Ok(()) => self.spawn(placement, false),
            Err(error) => self.note(error.to_string()),
        }
    }

    pub(super) fn spawn(&mut self, placement: Placement, is_initial: bool) {
        let name = placement.name.clone();
        let state = MemberState::new(placement.role, placement.ports.address(placement.ports.remoting));
        self.states.add(&name, MemberState { essential: is_initial, ..state });
        let stop = watch::Sender::new(false);
        let supervisor = Supervisor {
            placement: placement.clone(),
            options: Arc::clone(&self.options),
            states: self.states.clone(),
            listener: Arc::clone(&self.listener),
            stop: stop.subscribe(),
            is_initial,
            ran_before: !self.ran.insert(name.clone()),
        };
        self.supervisors.spawn(async move {
            tasks::named("supervisor", supervisor.run()).await;
            name
        });
        self.running.insert(placement.name.clone(), Running { placement, stop, ended: false });
    }

    pub(super) fn write_live_files(&mut self) {
        for pod in self.model.pods().values() {
            let Some(running) = self.running.get_mut(&pod.name) else { continue };
            let Ok(placed) = self.layout.place(&self.model, pod) else { continue };
            if placed.live == running.placement.live || pod.terminating {
                continue;
            }
            match files::write_live(&placed) {
                Ok(()) => running.placement.live = placed.live,
                Err(error) => self.note(error.to_string()),
            }
        }
    }

    /// Waits until a supervisor exits, or forever if there is none. Cancel-safe.
    pub(crate) async fn member_ended(&mut self) {
        match self.supervisors.join_next().await {
            Some(Ok(name)) => self.on_supervisor_exit(&name),
            // A supervisor that panicked has dropped its child, which exits when its standard input closes.
            Some(Err(_)) => {}
            None => std::future::pending().await,
        }
    }

    fn on_supervisor_exit(&mut self, name: &str) {
        let stopped = self.model.pods().get(name).is_none_or(|pod| pod.terminating);
        match self.running.get_mut(name) {
            Some(_) if stopped => self.remove_member(name),
            Some(running) => {
                running.ended = true;
                if let Some(pod) = self.model.pods_mut().get_mut(name) {
                    pod.failure_reason = Some(CRASH_LOOP_BACK_OFF.to_owned());
                }
            }
            None => {}
        }
    }

    fn remove_member(&mut self, name: &str) {
        if let Some(running) = self.running.remove(name) {
            self.note_error(files::remove_ephemeral(&running.placement));
        }
        self.states.remove(name);
        self.model.on_pod_exit(name);
    }

    /// Stops the members in [`STOP_ORDER`], killing any that exceeds its timeout. Then removes ephemeral
    /// volumes, and the data directory if it is temporary.
    pub(crate) async fn stop(mut self) {
        // Remove the control socket while this cluster still owns the port that it is named after.
        self.sockets.clear();
        if let Some(console) = self.console.take() {
            console.close().await;
        }
        for role_label in STOP_ORDER {
            let has_role = |running: &&Running| running.placement.role_label() == role_label;
            for running in self.running.values().filter(has_role) {
                running.stop.send_replace(true);
            }
            while self.running.values().filter(has_role).any(|running| !running.ended) {
                let Some(ended) = self.supervisors.join_next().await else { break };
                let Ok(name) = ended else { continue };
                if let Some(running) = self.running.get_mut(&name) {
                    running.ended = true;
                }
            }
        }
        for running in self.running.values() {
            self.note_error(files::remove_ephemeral(&running.placement));
        }
        // The keys must not stay next to the archive that they protect.
        self.note_error(files::remove_dir(&self.layout.archive.secrets));
        self.note_error(self.persist());
        if let Some(left) = self.data.remove_if_temporary() {
            self.note(format!("temporary directory {} could not be removed", left.display()));
        }
    }
}
