//! Which timers are done: delivered, dropped or copied. This is their progress record. Pure.
//!
//! "All up to this time" would not do: a timer for "now + 1 ms" may be appended after that time was passed, and clocks go
//! back. So each step of the frontier also says how much of the log had been seen.

use serde::{Deserialize, Serialize};

use super::queue::Timer;
use crate::later::progress::Progress;

/// What is done. It speaks of physical offsets, which mean the same on every member.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Frontier {
    /// Everything before this physical offset is done, whatever its time.
    pub from: u64,
    /// One, but for a while after a timer came with a time that had been passed.
    pub steps: Vec<Step>,
}

/// Of the records before `seen`, all up to `last` in the order of time are done.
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

    /// Says whether everything up to `timer` is done among the records up to a physical offset.
    pub fn has_passed(&self, timer: &Timer, physical: u64) -> bool {
        self.steps.iter().any(|step| physical < step.seen && (timer.code, timer.physical) <= step.last)
    }

    /// Says whether a message for this time may have been delivered.
    pub fn has_reached(&self, due_ms: i64) -> bool {
        self.steps.iter().any(|step| due_ms <= step.last.0 >> 1)
    }

    /// Notes that everything up to `last` is done among the records before the physical offset `seen`.
    pub fn pass(&mut self, last: &Timer, seen: u64) {
        let last = (last.code, last.physical);
        self.steps.retain(|step| step.seen > seen || step.last > last);
        self.steps.push(Step { seen, last });
    }
}
