//! The vocabulary of all floors. It imports none of them.
//!
//! | Module | Purpose |
//! |---|---|
//! | [`settings`], [`runtime`], [`clock`] | the configuration, threads and time |
//! | [`error`], [`caller`], [`wake`] | error responses, the sender of a request, and wake-ups of connections |
//! | [`budget`], [`quotas`], [`tenant`], [`share`] | limits, and the user that each use is charged to |
//! | [`filter`], [`tags`] | SQL92 and tag filters |
//! | [`journal`], [`offsets`] | the file of a table; the key and the value of consumer offsets |

pub mod budget;
pub mod caller;
pub mod clock;
pub mod error;
pub mod filter;
pub mod journal;
pub mod offsets;
pub mod quotas;
pub mod runtime;
pub mod settings;
pub mod share;
pub mod tags;
pub mod tenant;
pub mod wake;
