//! Black-box failover tests of broker groups with controllers, under load. After any fault of masters, slaves, links,
//! disks or controllers, acknowledged and delivered messages keep their offsets, each queue keeps its order, and all
//! logs end up identical.
//!
//! A busy machine may cause an election at any time, so a test relies on a particular master only if it has forced that
//! choice.
//!
//! | Variable | Default | Meaning |
//! |---|---|---|
//! | `FAILOVER_KILLS` | 3 | kills of a master |
//! | `FAILOVER_SWITCHOVERS` | 4 | switchovers |
//! | `FAILOVER_TABLES` | 3 | kills right after an acknowledged change of topics, groups and offsets |
//! | `FAILOVER_USERS` | 2 | kills right after the acknowledged deletion of a user |
//! | `FAILOVER_TOPICS`, `FAILOVER_GROUPS` | 40, 0 | topics and groups at a failover; 0: 570 groups that exceed a frame |
//! | `FAILOVER_ROUNDS` | 1 | repetitions of each other fault |
//! | `FAILOVER_FAULTS`, `FAILOVER_SEED` | 3, 1 | faults in each random mix, and its seed |
//! | `STORAGE_FAULTS` | 4 | faults of one disk in each of the two random campaigns |
//! | `FAILOVER_RATE` | 300 | messages offered per second |
//! | `FAILOVER_MESSAGES` | 30 | messages acknowledged between two faults, at least |
//!
//! The harness: `group` and `quorum` run the processes, `traffic` runs their clients, `fault` and `damage` inject
//! faults, and `run` combines them.

mod acl;
mod clocks;
mod controllers;
pub mod damage;
mod disks;
pub mod fault;
pub mod group;
mod limits;
mod masters;
mod mix;
mod quorum;
mod replies;
mod run;
mod single_disk;
mod slaves;
pub mod state;
mod storage;
pub mod traffic;
mod upgrade;

pub const TOPIC: &str = "Ledger";
pub const QUEUES: i32 = 4;
