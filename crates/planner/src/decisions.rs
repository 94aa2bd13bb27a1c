//! The decisions that a plan consists of, one per file. Each returns its steps, and adds what the status needs to the
//! [`outcome::Outcome`]. None builds the status or chooses which steps of other decisions are executed.

pub(crate) mod access;
pub(crate) mod admission;
mod applied_config;
pub(crate) mod check;
pub(crate) mod children;
pub(crate) mod claims;
pub(crate) mod closed_services;
pub(crate) mod controller_commands;
pub(crate) mod controllers;
pub(crate) mod delete;
pub(crate) mod differences;
mod ensure;
mod identity;
pub(crate) mod initialization;
pub(crate) mod key_moves;
pub(crate) mod listeners;
pub(crate) mod lost_nodes;
pub(crate) mod lost_volumes;
pub(crate) mod members;
mod name_servers;
pub(crate) mod outcome;
mod outdated;
pub(crate) mod relays;
mod replicas;
pub(crate) mod restarts;
pub(crate) mod rollout;
pub(crate) mod scale_in;
mod scale_out;
pub(crate) mod service_redirect;
pub(crate) mod standby_drain;
pub(crate) mod states;
pub(crate) mod topology;
pub(crate) mod volumes;
pub(crate) mod window;
pub(crate) mod writable;
