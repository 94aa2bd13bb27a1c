//! Tag filters. The broker compares only hashes; clients compare the tag itself.

use std::sync::Arc;

use protocol::properties::tags_code;

/// A consumer's filter on tag hashes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TagFilter {
    /// Every message.
    All,
    /// Those whose tags have one of these codes, sorted.
    Codes(Arc<[i64]>),
}

impl TagFilter {
    /// Reads an expression: `*`, nothing, or tags separated by `||`; `None` if there are only separators.
    pub fn parse(expression: &str) -> Option<TagFilter> {
        let expression = expression.trim();
        if expression.is_empty() || expression == "*" {
            return Some(TagFilter::All);
        }

        let tags = expression.split("||").map(str::trim).filter(|t| !t.is_empty());
        let mut codes: Vec<i64> = tags.map(|t| tags_code(Some(t))).collect();
        codes.sort_unstable();
        codes.dedup();
        (!codes.is_empty()).then(|| TagFilter::Codes(codes.into()))
    }

    /// Returns the memory that the filter and all its clones take.
    pub fn bytes(&self) -> usize {
        match self {
            TagFilter::All => 0,
            TagFilter::Codes(codes) => size_of_val(&codes[..]),
        }
    }

    /// Returns whether a tag hash matches. Hash collisions cause false positives.
    pub fn matches(&self, tags_code: i64) -> bool {
        match self {
            TagFilter::All => true,
            TagFilter::Codes(codes) => codes.binary_search(&tags_code).is_ok(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expressions_are_read_as_java_reads_them() {
        assert_eq!(TagFilter::parse(" * "), Some(TagFilter::All));
        assert_eq!(TagFilter::parse(""), Some(TagFilter::All));
        assert_eq!(TagFilter::parse(" || "), None);
        let ab = TagFilter::parse("A || B").unwrap();
        assert!(ab.matches(tags_code(Some("A"))) && ab.matches(tags_code(Some("B"))) && !ab.matches(0));
        assert!(
            TagFilter::parse("Aa").unwrap().matches(tags_code(Some("BB"))),
            "equal hashes pass; the client compares the tag"
        );
    }
}
