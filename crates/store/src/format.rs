//! Format version of a broker's store directory (log, indexes and tables), as recorded in `store.json`.
//!
//! Increment [`FORMAT`] for any change that an earlier release would misread or lose data on. Such a release treats
//! unknown records as a torn write, and drops unknown fields on its next write.

use serde::Deserialize;

/// The format that this release writes, and the highest that it reads.
pub const FORMAT: u32 = 1;

/// The store was written in a newer format than this release supports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "this store has format {0}, this version knows up to {FORMAT}; use the version that wrote it, or a later one"
)]
pub struct UnsupportedFormat(pub u32);

/// Checks the format version in the content of `store.json`. A missing or unparsable version counts as format 1. Other
/// fields are not validated.
///
/// # Errors
/// The format is newer. The store must not be opened, not even for reading.
pub fn check(store_json: &[u8]) -> Result<(), UnsupportedFormat> {
    #[derive(Deserialize)]
    struct StoreJson {
        format: Option<u32>,
    }
    match serde_json::from_slice(store_json) {
        Ok(StoreJson { format: Some(format) }) if format > FORMAT => Err(UnsupportedFormat(format)),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_newer_format_is_rejected() {
        for known in ["{\"storeId\":\"a\"}", "{\"format\":1}", "{", ""] {
            assert_eq!(check(known.as_bytes()), Ok(()), "{known}");
        }
        let later = check(b"{\"format\":2,\"storeId\":[\"in another form\"]}").unwrap_err();
        assert_eq!(
            later.to_string(),
            "this store has format 2, this version knows up to 1; use the version that wrote it, or a later one"
        );
    }
}
