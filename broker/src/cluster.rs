//! The broker among other servers: its role, the name servers, the other replicas and the archive. From the top:
//!
//! | Module | Purpose |
//! |---|---|
//! | [`role`] | changes of role, the slave, and the exchange with the controllers |
//! | [`name_servers`] | registration with the name servers |
//! | [`archive`] | backup to object storage, restores, long retention and standby sites |
//! | `first_lists` | a topic's first queue list, from its route |
//! | `topic_copies` | a topic that a send has created, on the other broker groups |
//! | [`repair`] | repair of damaged data from the other replicas |
//! | `followed_log`, `table_sync` | how a replica takes over the log and the tables of another |
//! | [`damage`], [`disk_health`] | damaged data, and a disk that stalls or fails |
//! | [`features`], [`identity`] | what `store.json` records |

pub mod archive;
pub mod damage;
pub mod disk_health;
pub mod features;
mod first_lists;
pub(crate) mod followed_log;
pub mod identity;
pub mod name_servers;
pub mod repair;
pub mod role;
pub(crate) mod table_sync;
mod topic_copies;
