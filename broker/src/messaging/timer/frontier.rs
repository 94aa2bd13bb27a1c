//! The timer checkpoint, which describes the timers that are done: delivered, dropped or copied. No I/O.
//!
//! A single "done up to this time" is not enough: a timer for "now + 1 ms" may be appended after that time has passed,
//! and clocks can go back. So each step of the frontier also records how much of the log it covers.

use serde::{Deserialize, Serialize};

use super::queue::Timer;
use crate::messaging::schedule::checkpoint::Progress;

/// The set of timers that are done. Uses physical offsets, which are the same on every member.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Frontier {
    /// Everything before this physical offset is done, whatever its time.
    pub from: u64,
    /// Usually one step. There are more for a while after a timer arrives whose time the frontier had already passed.
    pub steps: Vec<Step>,
}

/// Among the records before the physical offset `seen`, all up to `last` in time order are done.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    seen: u64,
    /// Index code and physical offset.
    last: (i64, u64),
}

impl Progress for Frontier {
    const QUEUE: u32 = 2;
}

impl Frontier {
    pub fn is_pending(&self, timer: &Timer) -> bool {
        timer.physical >= self.from && !self.has_passed(timer, timer.physical)
    }

    /// Returns whether everything up to `timer` is done among the records up to a physical offset.
    pub fn has_passed(&self, timer: &Timer, physical: u64) -> bool {
        self.steps.iter().any(|step| physical < step.seen && (timer.code, timer.physical) <= step.last)
    }

    /// Returns whether a message due at this time may have been delivered.
    pub fn has_reached(&self, due_ms: i64) -> bool {
        self.steps.iter().any(|step| due_ms <= step.last.0 >> 1)
    }

    /// Records that everything up to `last` is done among the records before the physical offset `seen`.
    pub fn pass(&mut self, last: &Timer, seen: u64) {
        let last = (last.code, last.physical);
        self.steps.retain(|step| step.seen > seen || step.last > last);
        self.steps.push(Step { seen, last });
    }
}
