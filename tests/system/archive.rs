//! Black-box tests of the archive, with broker groups under controllers: restores, outages of the storage, and two sites.
//!
//! | Variable | Default | Meaning |
//! |---|---|---|
//! | `ARCHIVE_KILLS` | 2 | kills of a master before the restores |
//! | `ARCHIVE_RESTORES`, `ARCHIVE_SEED` | 2, 1 | restores to random times, and the seed of those times |
//! | `ARCHIVE_OUTAGE_SECONDS` | 2 | how long the storage is unavailable |
//! | `ARCHIVE_ROUND_TRIPS` | 2 | switchovers to the other site and back, with a different fault each time |
//!
//! The harness: `site` runs one cluster as the operator would, `storage` holds its archive, and `history` records what
//! was true at each time.

mod history;
mod mqtt;
mod outages;
mod promotions;
mod replicas;
mod restores;
mod site;
mod storage;
mod switchovers;
