//! The broker's role in its group.
//!
//! - [`state`]: the current and target role; `transition`: role changes, and the tasks that each role runs
//! - [`slave`]: finding, joining and replicating from the master; [`joins`]: admission of slaves by a master
//! - [`reconcile`]: makes the tables agree with the log before a master's first append
//! - [`controller_mode`]: roles assigned by controllers

pub mod controller_mode;
pub mod joins;
pub mod reconcile;
pub mod slave;
pub mod state;
pub mod transition;

pub use state::{Role, TargetRole};
