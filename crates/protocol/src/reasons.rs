//! Reasons that one Gantry component reports and another acts on.
//!
//! Each is sent as a typed value next to its English text. Readers use the value, and accept one that they do not know.

mod holder;
mod not_durable;
mod rejection;
mod shell;
mod warning;

pub use holder::{Holder, NamedSession};
pub use not_durable::NotDurable;
pub use rejection::Rejection;
pub use shell::shell_word;
pub use warning::{ClockProblem, LogDamage, NamedGroups, TableLimit, UnreadableRange, Warning};
