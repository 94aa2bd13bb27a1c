//! GET_RESOLVED_TRANSACTIONS, a Gantry extension: before it checks half messages, a master asks the other broker groups
//! whether they have resolved a copy. The response lists the resolved part of the request.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct HalfCopies {
    pub copies: Vec<HalfCopy>,
}

/// One stored copy of a half message.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct HalfCopy {
    /// How long ago it was stored.
    pub age_ms: i64,
    /// When it was sent, in Unix ms by the producer's clock.
    pub born_ms: i64,
    /// The same for all copies of a transaction.
    pub key: String,
    /// Its physical offset on the broker that asks.
    pub physical: u64,
}
