//! Groups with controllers, from outside and under load. Whatever happens to masters, slaves, links, disks and controllers,
//! what was acknowledged or delivered stays at its place, each queue keeps its order, and all logs end with the same bytes.
//!
//! A busy machine may cause an election at any moment, so no test relies on who leads unless it has left no choice.
//!
//! | Variable | Default | Is |
//! |---|---|---|
//! | `FAILOVER_KILLS` | 3 | kills of a master |
//! | `FAILOVER_SWITCHOVERS` | 4 | switchovers |
//! | `FAILOVER_TABLES` | 3 | kills right after an answered change of topics, groups and offsets |
//! | `FAILOVER_USERS` | 2 | kills right after the answered deletion of a user |
//! | `FAILOVER_TOPICS`, `FAILOVER_GROUPS` | 40, 0 | topics and groups at a failover; 0: 570 groups that exceed a frame |
//! | `FAILOVER_ROUNDS` | 1 | repetitions of each other fault |
//! | `FAILOVER_FAULTS`, `FAILOVER_SEED` | 3, 1 | faults in each random mix, and its seed |
//! | `STORAGE_FAULTS` | 4 | faults of one disk in each of the two random campaigns |
//! | `FAILOVER_RATE` | 300 | messages offered per second |
//! | `FAILOVER_MESSAGES` | 30 | messages acknowledged between two faults, at least |
//!
//! The rig: `group` and `quorum` are the processes, `traffic` their clients, `fault` and `damage` what is done to them, `run`
//! all of it together.

mod clocks;
mod controllers;
pub mod damage;
mod disks;
mod fault;
mod group;
mod limits;
mod masters;
mod mix;
mod quorum;
mod replies;
mod rights;
mod run;
mod single_disk;
mod slaves;
mod state;
mod storage;
mod traffic;
mod upgrade;

const TOPIC: &str = "Ledger";
const QUEUES: i32 = 4;
