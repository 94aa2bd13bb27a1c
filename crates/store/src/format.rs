//! What a release must support to open a broker's store directory (log, indexes and tables), as recorded in
//! `store.json`: `{"format": 2, "features": ["keep-unexpired"], ...}`.
//!
//! | Format | Meaning |
//! |---|---|
//! | 1 | The list of features is optional. |
//! | 2 | The same files. A release must have each listed feature. |
//!
//! So a new feature needs a name, not a new format.

use serde::Deserialize;

/// The format that this release writes, and the highest that it reads.
pub const FORMAT: u32 = 2;

/// The store was written by a later release.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UnsupportedFormat {
    /// Its format is newer.
    #[error(
        "this store has format {0}, this version knows up to {FORMAT}; use the version that wrote it, or a later one"
    )]
    Format(u32),
    /// It uses a feature that this release lacks.
    #[error(
        "this store uses the feature {0:?}, which this version lacks; use the version that wrote it, or a later one"
    )]
    Feature(String),
}

/// Checks the format and the features in the content of `store.json`. A missing or unparsable version counts as format
/// 1. Other fields are not validated.
///
/// # Errors
/// The format is newer, or `has_feature` rejects a name. The store must not be opened, not even for reading.
pub fn check(store_json: &[u8], has_feature: impl Fn(&str) -> bool) -> Result<(), UnsupportedFormat> {
    #[derive(Deserialize)]
    struct Format {
        format: Option<u32>,
    }
    if let Ok(Format { format: Some(format) }) = serde_json::from_slice(store_json)
        && format > FORMAT
    {
        return Err(UnsupportedFormat::Format(format));
    }

    match features(store_json).into_iter().find(|name| !has_feature(name)) {
        Some(unknown) => Err(UnsupportedFormat::Feature(unknown)),
        None => Ok(()),
    }
}

/// Returns the features that the content of `store.json` lists.
pub fn features(store_json: &[u8]) -> Vec<String> {
    #[derive(Default, Deserialize)]
    struct Features {
        features: Vec<String>,
    }
    serde_json::from_slice::<Features>(store_json).unwrap_or_default().features
}

#[cfg(test)]
mod tests {
    fn check(store_json: &str) -> Result<(), String> {
        super::check(store_json.as_bytes(), |name| name == "known").map_err(|error| error.to_string())
    }

    #[test]
    fn only_a_newer_format_is_rejected() {
        for known in ["{\"storeId\":\"a\"}", "{\"format\":1}", "{\"format\":2}", "{", ""] {
            assert_eq!(check(known), Ok(()), "{known}");
        }
        assert_eq!(
            check("{\"format\":3,\"storeId\":[\"in another form\"],\"features\":7}").unwrap_err(),
            "this store has format 3, this version knows up to 2; use the version that wrote it, or a later one"
        );
    }

    #[test]
    fn a_feature_that_this_release_lacks_is_rejected() {
        assert_eq!(check(r#"{"format":2,"features":["known"]}"#), Ok(()));
        assert_eq!(
            check(r#"{"format":2,"features":["known","later"]}"#).unwrap_err(),
            "this store uses the feature \"later\", which this version lacks; use the version that wrote it, or a later one"
        );
    }
}
