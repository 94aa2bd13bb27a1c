//! The format of a broker's folder as a whole: log, indexes and tables. Pure; `store.json` in the folder tells it.
//!
//! A change that an earlier version would misread, or by which it would lose something, raises [`FORMAT`]. Records that it
//! does not know would look to it like a torn end of the log, fields that it does not know would go with its next write.

use serde::Deserialize;

/// What this version writes, and the highest that it reads.
pub const FORMAT: u32 = 1;

/// A later version wrote the folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "this store has format {0}, this version knows up to {FORMAT}; use the version that wrote it, or a later one"
)]
pub struct Later(pub u32);

/// Checks what `store.json` says. One that says nothing is of the first format; whether the rest of it can be read is not
/// looked at.
///
/// # Errors
/// The folder must not be opened, not even to look at it.
pub fn check(store_json: &[u8]) -> Result<(), Later> {
    #[derive(Deserialize)]
    struct Text {
        format: Option<u32>,
    }
    match serde_json::from_slice(store_json) {
        Ok(Text { format: Some(format) }) if format > FORMAT => Err(Later(format)),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_later_format_is_refused() {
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
