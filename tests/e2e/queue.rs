//! Decides which scenarios of a round run together, so that waiting overlaps with work on two cores.

use std::sync::{Mutex, MutexGuard};

use crate::Scenario;

/// The most scenarios that run at once. All lanes are used only while at most one scenario is busy: with more work,
/// sends hit the clients' default timeout.
pub const LANES: usize = 4;

/// These spend most of their time under a light load, and wait for timers of the operator, the kubelet or the client.
/// Every other scenario counts as busy.
const MOSTLY_WAITING: &[&str] = &[
    "access",
    "admission",
    "children",
    "lifecycle",
    "migration",
    "orphans",
    "restore",
    "rolling",
    "scaling",
    "stored-defaults",
    "volumes",
];

/// The scenarios of one round.
pub struct Queue(Mutex<State>);

struct State {
    left: Vec<&'static Scenario>,
    running: Vec<&'static Scenario>,
}

impl Queue {
    pub fn new(scenarios: Vec<&'static Scenario>) -> Queue {
        Queue(Mutex::new(State { left: scenarios, running: Vec::new() }))
    }

    /// Returns the next scenario of a free lane, or `None` if that lane is no longer needed.
    pub fn start_next(&self) -> Option<&'static Scenario> {
        let mut state = self.lock();
        let position = state.choose()?;

        let scenario = state.left.remove(position);
        state.running.push(scenario);
        Some(scenario)
    }

    pub fn finish(&self, scenario: &Scenario) {
        self.lock().running.retain(|running| running.name != scenario.name);
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("no scenario runs under this lock")
    }
}

impl State {
    /// Keeps one busy scenario running beside those that wait. The remaining busy ones run at the end.
    fn choose(&self) -> Option<usize> {
        let busy = self.running.iter().filter(|scenario| is_busy(scenario)).count();
        let is_last_lane = self.running.len() + 1 == LANES;

        let fits = |scenario: &Scenario| !is_last_lane || busy + usize::from(is_busy(scenario)) <= 1;
        let is_preferred = |scenario: &Scenario| is_busy(scenario) == (busy == 0);

        let preferred = self.left.iter().position(|scenario| fits(scenario) && is_preferred(scenario));
        preferred.or_else(|| self.left.iter().position(|scenario| fits(scenario)))
    }
}

fn is_busy(scenario: &Scenario) -> bool {
    !MOSTLY_WAITING.contains(&scenario.name)
}
