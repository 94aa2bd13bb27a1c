//! The ledger at the application: what official clients sent, compared with what each consumer group received. Nothing
//! here knows how the cluster runs or what happens to it.
//!
//! The [`workload`] writes a [`record`], from which the [`checker`] derives a [`report`]. [`outage`] measures a
//! single fault.

pub mod checker;
mod messages;
mod order;
pub mod outage;
mod pauses;
pub mod record;
pub mod report;
pub mod workload;
