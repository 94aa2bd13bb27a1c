//! Copies of one half message. A client that gets no response sends it again, to the same broker group or to another, and
//! resolves only the last copy. The others must not be checked, or a message could be delivered after its rollback.
//!
//! A commit or rollback ends the copies that are open here. Its op record is indexed by the transaction's [`Key`], so a
//! copy that arrives later, or that another broker group has, finds it before its next check.
//!
//! A remoting client keeps a message's id when the application sends it again, which begins a new transaction. So a
//! resolution covers only the copies that were not sent after its own. A gRPC client draws an id for each transaction.

use std::{fmt, io};

use client::resend::is_user_property;
use protocol::bodies::resolved_transactions::HalfCopies;
use protocol::message::{self, Decoded, Record};
use protocol::names::OP_HALF_TOPIC;
use protocol::properties::{self, names};
use ring::digest::{Context, SHA256};
use store::{ReadError, Store};

use super::half;
use crate::log::cursor::first_entry;
use crate::log::replica::Replica;

/// Maximum number of half messages in one request to another master.
pub const MAX_ASKED: usize = 256;
/// Property of an op record: copies that were sent up to this time are resolved too.
const COVERS_UNTIL: &str = "COVERS_BORN_TIME";
/// How long before a copy was stored its transaction can have been resolved, if a frozen broker has delayed the copy.
const MAX_DELAY_MS: i64 = 3_600_000;
/// Maximum number of resolutions that are read per key. The newest covers the most.
const MAX_RESOLUTIONS: usize = 4;

/// A hash of producer group, topic, message id and content. It is cryptographic, so that no client can end another's
/// transaction with a half message of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key([u8; 16]);

/// The identity of one copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Identity {
    /// The transaction.
    pub key: Key,
    /// When the copy was sent, by the producer's clock. The same for all copies of a gRPC client.
    pub born_ms: i64,
}

impl Identity {
    /// Returns the identity of a half message, or `None` if it has no message id.
    pub fn of(half: &Record<'_>) -> Option<Identity> {
        let get = |name| properties::get(half.properties, name);
        let id = get(names::UNIQ_KEY).filter(|id| !id.is_empty())?;

        let is_proxied = half::proxied_ids(half.properties).is_some();
        let mut parts =
            vec![get(names::PRODUCER_GROUP).unwrap_or(""), get(names::REAL_TOPIC).unwrap_or(""), id];
        if !is_proxied {
            // An application that reuses one message object for several transactions changes its content, but not its id.
            let is_content =
                |name: &str| is_user_property(name) || name == names::KEYS || name == names::TAGS;
            let mut content =
                Vec::from_iter(properties::entries(half.properties).filter(|(name, _)| is_content(name)));
            content.sort_unstable();
            parts.extend(content.into_iter().flat_map(|(name, value)| [name, value]));
        }

        let mut hash = Context::new(&SHA256);
        for part in parts {
            hash.update(&(part.len() as u64).to_be_bytes());
            hash.update(part.as_bytes());
        }
        hash.update(&crc32fast::hash(half.body).to_be_bytes());
        let key = *hash.finish().as_ref().first_chunk().expect("SHA-256 has 32 bytes");

        let born_ms = if is_proxied { 0 } else { half.born_timestamp };
        Some(Identity { key: Key(key), born_ms })
    }

    /// Returns whether a resolution of this copy also ends `other`.
    pub fn covers(&self, other: &Identity) -> bool {
        self.key == other.key && other.born_ms <= self.born_ms
    }

    /// Adds the properties by which later copies find the op record of this copy's resolution.
    pub fn describe_resolution(&self, op_properties: &mut String) {
        properties::push(op_properties, names::KEYS, &self.key.to_string());
        properties::push(op_properties, COVERS_UNTIL, &self.born_ms.to_string());
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", u128::from_be_bytes(self.0))
    }
}

/// Returns those of the half messages of which this broker's log resolves a copy. Blocks on disk I/O.
///
/// # Errors
/// The log or an index cannot be read.
pub fn resolved(replica: &Replica, asked: &HalfCopies) -> io::Result<HalfCopies> {
    let store = &replica.store;
    let asked = &asked.copies[..asked.copies.len().min(MAX_ASKED)];
    let Some((queue, max_age_ms)) =
        store.queue(OP_HALF_TOPIC, 0).zip(asked.iter().map(|copy| copy.age_ms).max())
    else {
        return Ok(HalfCopies::default());
    };

    let since_ms = store.now_ms().saturating_sub(max_age_ms).saturating_sub(MAX_DELAY_MS);
    let first = store.offset_at_or_after(&queue, since_ms).map_err(io::Error::other)?;
    let Some(from) = first_entry(&queue, first)? else { return Ok(HalfCopies::default()) };

    let mut copies = Vec::new();
    for copy in asked {
        if resolved_at(store, &copy.key, copy.born_ms, from.physical).map_err(io::Error::other)?.is_some() {
            copies.push(copy.clone());
        }
    }
    Ok(HalfCopies { copies })
}

/// Returns when the producer committed a half message or rolled it back, if it did so here. Blocks on disk I/O.
///
/// # Errors
/// The log or an index cannot be read.
pub fn resolution_time(store: &Store, half: &Record<'_>) -> Result<Option<i64>, ReadError> {
    let Some(identity) = Identity::of(half) else { return Ok(None) };
    resolved_at(store, &identity.key.to_string(), identity.born_ms, half.physical_offset as u64)
}

fn resolved_at(store: &Store, key: &str, born_ms: i64, from: u64) -> Result<Option<i64>, ReadError> {
    let found = store.find_recent_by_key(OP_HALF_TOPIC, key, from, MAX_RESOLUTIONS)?;
    Ok(found.iter().rev().find_map(|bytes| {
        let Decoded::Record(op) = message::decode(bytes, bytes.len()) else { return None };
        let covers_until: i64 = properties::get(op.properties, COVERS_UNTIL)?.parse().ok()?;
        (born_ms <= covers_until).then_some(op.store_timestamp)
    }))
}
