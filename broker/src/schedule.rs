//! Messages whose time has not come: delayed ones, and those that a consumer failed on.
//!
//! Such a message is *parked*: a record in one of RocketMQ's system topics, in Java's form. When its time comes, the
//! maker appends the record that consumers get. That record *names* the parked one: its `prepared_transaction_offset` is
//! the other's physical offset. Delivering and noting the delivery are one write, so no crash can part them.
//!
//! - [`levels`]: how long a level is; [`park`] (pure): what is stored instead of a message that must wait, and whom it
//!   goes to in the end; [`retry`] (pure): what becomes of a message that a consumer failed on
//! - [`made`]: the record that consumers get
//! - [`delays`]: delayed messages as the rest of the broker sees them; [`maker`] makes them when they are due, while this
//!   broker leads; [`late`]: how late that was
//! - [`timers`]: messages for a time of their own
//! - [`progress`]: where a maker is, read off the log after a start or a change of roles; no table lives beside it
//! - [`hold`]: what retention must leave; `adopt`: what a Java master has left

pub(crate) mod adopt;
pub mod delays;
pub mod hold;
pub mod late;
pub mod levels;
pub mod made;
pub mod maker;
pub mod park;
pub mod progress;
pub mod retry;
pub mod timers;
