//! Messages that wait for their time, for another try or for a verdict, from outside: brokers are killed with them, and there
//! are very many. Whatever was acknowledged comes once, none early, and no verdict flips.
//!
//! How often and how much: `WAITING_KILLS`, `WAITING_SEED`, `FAILING_GROUPS`, `OPEN_HALVES`, `DELAYED_MESSAGES`, `PENDING_TIMERS`; see
//! `docs/chaos.md`.

mod kills;
mod many;
mod parked_pops;
mod pop_kills;
mod takeover;
mod timers;
