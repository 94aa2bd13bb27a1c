//! The kinds of messages and of delivery. A subsystem takes its own context or a lower state. From the top:
//!
//! | Module | Purpose |
//! |---|---|
//! | [`subsystems`], [`retention`], [`unread`], [`release`], [`takeover`] | what concerns all of them: their state, the part of the log that they need, deletion of the rest, and the import from a Java master |
//! | [`dead_letters`] | keeping dead letters until they are resent or deleted |
//! | [`consumption`] | the upkeep of consumer groups, whether they pull or pop: lag, resets, deletions and retries |
//! | [`pop`], [`lite`], [`mqtt`] | POP consumption, lite topics, and the sessions of MQTT clients |
//! | [`transactions`], [`timer`], [`schedule`] | half messages, timer messages, and delay levels with retries |
//! | [`response`] | the result of a handler: ready, deferred or suspended |
//! | [`pop_state`] | the messages in flight of the groups that pop |
//! | [`subscriptions`] | what is recorded about a group on a topic: its start, its gaps and its losses |
//! | [`reads`] | reading a queue for a consumer, from memory, the disk or the archive |

pub mod consumption;
pub mod dead_letters;
pub mod lite;
pub mod mqtt;
pub mod pop;
pub mod pop_state;
pub mod reads;
pub mod release;
pub mod response;
pub mod retention;
pub mod schedule;
pub mod subscriptions;
pub mod subsystems;
pub(crate) mod takeover;
pub mod timer;
pub mod transactions;
pub mod unread;
