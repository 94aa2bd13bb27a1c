//! Black-box tests of scheduled messages, retries and half messages, with broker kills and large volumes. Every
//! acknowledged message is delivered once and never early, and no transaction outcome changes.
//!
//! Variables that scale the tests: `WAITING_KILLS`, `WAITING_SEED`, `FAILING_GROUPS`, `OPEN_HALVES`,
//! `DELAYED_MESSAGES`, `PENDING_TIMERS`; see `docs/internals/fault-testing.md`.

mod kills;
mod many;
mod parked_pops;
mod pop_kills;
mod takeover;
mod timers;
