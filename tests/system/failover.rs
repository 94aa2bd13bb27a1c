//! Black-box failover tests of broker groups with controllers, under load. After any fault of masters, slaves, links,
//! disks or controllers, acknowledged and delivered messages keep their offsets, each queue keeps its order, and all
//! logs end up identical.
//!
//! A busy machine may cause an election at any time, so a test relies on a particular master only if it has forced that
//! choice.
//!
//! The harness: `tests::group` runs the processes, `traffic` runs their clients, `fault` and `damage` inject
//! faults, and `run` combines them.

mod acl;
mod clocks;
mod consumers;
mod controllers;
pub mod damage;
mod disks;
pub mod fault;
mod limits;
mod masters;
mod mix;
mod redirects;
mod replies;
mod run;
mod single_disk;
mod slaves;
pub mod state;
mod storage;
mod tables;
pub mod traffic;
mod upgrade;

pub const TOPIC: &str = "Ledger";
pub const QUEUES: i32 = 4;
