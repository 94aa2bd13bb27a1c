//! TLS and rights, from outside.
//!
//! - `clients`: Apache's clients against `gantry up`; see README.md
//! - `members`: TLS switched on, renewed and switched off under load, and what strangers get; `rig`: their servers

mod clients;
mod members;
mod rig;
