//! Queries the commit log range of each member of a broker group and compares their logs on disk.

use std::collections::BTreeMap;
use std::io::{Error, Result};
use std::path::PathBuf;

use protocol::bodies::kv_table::KvTable;
use protocol::codes::RequestCode;
use protocol::json::JsonBody;
use protocol::requests::Fields;
use testkit::wait::until;

use crate::connection::Connection;
use crate::logs::{Log, compare};

/// A running member and the location of its commit log.
#[derive(Clone, Debug)]
pub struct Replica {
    /// Its name, for messages.
    pub name: String,
    /// Its address, `ip:port`.
    pub addr: String,
    /// Directory of its commit log segments.
    pub dir: PathBuf,
}

impl Replica {
    /// Returns the member's log as it is now.
    ///
    /// # Errors
    /// The member is unavailable or its response is malformed.
    pub fn log(&self) -> Result<Log> {
        let (begin, end) = bounds(&self.addr)?;
        Ok(Log { name: self.name.clone(), dir: self.dir.clone(), begin, end })
    }
}

/// Queries the start and end offsets of a broker's commit log.
///
/// # Errors
/// The broker is unavailable or its response is malformed.
pub fn bounds(addr: &str) -> Result<(u64, u64)> {
    let table = runtime_info(addr)?;
    // An empty Java broker reports a start offset of -1.
    let number = |key: &str| Some(table.get(key)?.parse::<i64>().ok()?.max(0) as u64);
    let bounds = number("commitLogMinOffset").zip(number("commitLogMaxOffset"));
    bounds.ok_or_else(|| Error::other(format!("{addr} does not say where its log ends: {table:?}")))
}

/// Queries a broker's runtime info.
///
/// # Errors
/// The broker does not serve.
pub fn runtime_info(addr: &str) -> Result<BTreeMap<String, String>> {
    let mut connection = Connection::connect(addr)?.signing(Some(crate::connection::tester()));
    let response = connection.call(RequestCode::GET_BROKER_RUNTIME_INFO, &Fields(&[]), b"")?;
    Ok(KvTable::decode(&response.body).map_err(|e| Error::other(format!("{e}: {response:?}")))?.table)
}

/// Waits until all members have the same end, twice in a row, and returns their logs.
///
/// # Panics
/// When they do not get there, with where each one is.
pub fn wait_until_equal(replicas: &[Replica]) -> Vec<Log> {
    let mut before = Vec::new();
    until("all members have the same log", || {
        let logs: Vec<Log> =
            replicas.iter().map(Replica::log).collect::<Result<_>>().map_err(|e| e.to_string())?;
        let now: Vec<u64> = logs.iter().map(|log| log.end).collect();
        let still = std::mem::replace(&mut before, now.clone()) == now;
        if still && now.iter().all(|end| *end == now[0]) {
            Ok(logs)
        } else {
            Err(format!("they end at {now:?}"))
        }
    })
}

/// Waits for replication to catch up, compares the range common to all members, and returns its length in bytes.
///
/// # Panics
/// When they differ.
pub fn assert_identical(replicas: &[Replica]) -> u64 {
    loop {
        let logs = wait_until_equal(replicas);
        let compared: std::result::Result<Vec<u64>, _> =
            logs[1..].iter().map(|log| compare(&logs[0], log)).collect();

        // Retention may delete a segment while it is compared.
        let has_moved =
            |(replica, log): (&Replica, &Log)| replica.log().is_ok_and(|now| now.begin > log.begin);
        match compared {
            Ok(lengths) => return lengths.into_iter().min().unwrap_or(0),
            Err(e) => assert!(replicas.iter().zip(&logs).any(has_moved), "{e}"),
        }
    }
}
