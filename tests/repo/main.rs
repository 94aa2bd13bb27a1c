//! Checks of the repository itself: dependencies between crates, the manual, the charts and the setup script.
#![allow(clippy::unwrap_used)]

mod builds;
mod charts;
mod compatibility;
mod docs;
mod floors;
mod layers;
mod manual;
mod setup;
mod tasks;
mod vocabulary;
