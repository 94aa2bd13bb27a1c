//! The ledger at the application: what official clients sent, compared with what each consumer group received. Nothing
//! here knows how the cluster runs.
//!
//! The [`workload`] writes a [`record`], from which the [`checker`] derives a [`report`]. [`outage`] measures a
//! single fault, and [`keys`] the moves and pauses of keys. [`ordered`] and [`defaults`] have the schedules that run on any platform.
//! [`restored`] compares a restored cluster with the record, and [`progress`] counts while the run continues.

pub mod checker;
pub mod defaults;
pub mod keys;
mod messages;
mod order;
pub mod ordered;
pub mod outage;
mod pauses;
mod places;
pub mod progress;
pub mod record;
pub mod report;
pub mod restored;
pub mod workload;
