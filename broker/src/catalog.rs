//! The broker's tables, and their replication. It knows no kind of message. From the top:
//!
//! | Module | Purpose |
//! |---|---|
//! | [`ordered_use`] | marks the topics whose clients depend on their order |
//! | [`key_moves`] | where a topic's keys have changed queues, and until when delayed ones arrive |
//! | [`handover`] | facts that a master leaves for the next one |
//! | `changes`, [`replay`] | changes of the tables on a master, and on a replica that applies them from the log |
//! | [`limits`], [`paused_queues`], [`stats`] | bounds of the tables, queues whose keys move, and recent traffic |
//! | [`state`] | the [`state::Catalog`], which holds the tables |
//! | [`metadata`] | the records that replicate changes |
//! | [`tables`] | one file per table |

mod changes;
pub mod handover;
pub mod key_moves;
pub mod limits;
pub mod metadata;
pub mod ordered_use;
pub mod paused_queues;
pub mod replay;
pub mod state;
pub mod stats;
pub mod tables;
