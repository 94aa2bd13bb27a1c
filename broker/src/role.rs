//! The broker's role in its group.
//!
//! - [`state`]: the current and target role; `transition`: role changes, and the tasks that each role runs
//! - [`slave`]: finding, joining and replicating from the master; [`joins`]: admission of slaves by a master
//! - [`controller_mode`]: roles assigned by controllers

mod change;
pub mod elected;
pub mod joins;
pub mod slave;
pub mod terms;

pub use change::run;
pub use terms::{Duty, Role};
