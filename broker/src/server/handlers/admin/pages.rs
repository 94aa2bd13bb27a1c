//! Pagination of topics (GET_ALL_TOPIC_CONFIG) and groups (GET_ALL_SUBSCRIPTIONGROUP_CONFIG) for Apache clients and
//! tools from 5.3.4 on.
//!
//! A client requests the entries from an index onwards and restarts whenever the data version changes between two
//! pages. Pages are therefore large, regardless of the requested size: most tables fit in one and are read atomically.

use std::sync::Arc;

use protocol::json::JsonBody;

/// Maximum size of a page's entries. Leaves room for names and forbidden topics, which are encoded again outside the
/// entries.
const PAGE_BYTES: usize = 6 << 20;

/// Returns the page that starts at index `from`, or all entries if the client does not paginate.
pub fn page<T: JsonBody>(entries: &[Arc<T>], from: Option<i32>) -> &[Arc<T>] {
    let Some(from) = from else { return entries };
    let rest = entries.get(from.max(0) as usize..).unwrap_or_default();
    &rest[..decide_length(rest.iter().map(|entry| entry.encode().len()))]
}

fn decide_length(sizes: impl ExactSizeIterator<Item = usize>) -> usize {
    let left = sizes.len();
    let mut bytes = 0;
    let fitting = sizes.take_while(|size| {
        bytes += size;
        bytes <= PAGE_BYTES
    });
    let fitting = fitting.count().max(1);

    // Java's client stops when it has all entries but one.
    if fitting + 1 >= left { left } else { fitting }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_never_leaves_a_single_entry_for_the_next() {
        let length = |entries| decide_length(std::iter::repeat_n(PAGE_BYTES / 3, entries));
        assert_eq!([0, 1, 3, 4, 5].map(length), [0, 1, 3, 4, 3]);
    }
}
