//! The console's pages, one per file. Each queries the reader and returns the same data as JSON and as HTML.
//!
//! A live page keeps its top-level elements in every state, so that a refresh does not disturb partly filled forms.

pub mod access;
pub mod archive;
pub mod brokers;
pub mod change;
mod components;
pub mod dead_letters;
pub mod disks;
mod group_settings;
pub mod groups;
pub mod login;
pub mod message;
mod message_history;
pub mod messages;
pub mod mqtt;
pub mod overview;
pub mod pending;
mod resource;
pub mod topics;
mod trace;
