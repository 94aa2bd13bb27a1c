//! One file per page. Each asks the reader, and returns the same answers as JSON and as HTML.
//!
//! A live page keeps its top-level elements in every state, so that an update leaves half-filled forms where they are.

pub mod access;
pub mod brokers;
pub mod change;
pub mod dead_letters;
pub mod groups;
pub mod login;
pub mod message;
pub mod messages;
pub mod overview;
mod resource;
pub mod topics;
