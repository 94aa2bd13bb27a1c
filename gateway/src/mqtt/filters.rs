//! A trie of topic filters by level, so that the cost of matching does not depend on unrelated filters. No I/O.

use std::collections::HashMap;
use std::str::Split;

/// Maximum number of levels in a filter, which bounds the recursion.
pub const MAX_LEVELS: usize = 200;

/// Holds one value per filter and subscriber.
pub struct Filters<T> {
    values: HashMap<u64, T>,
    children: HashMap<Box<str>, Box<Filters<T>>>,
}

impl<T> Default for Filters<T> {
    fn default() -> Self {
        Filters { values: HashMap::new(), children: HashMap::new() }
    }
}

impl<T> Filters<T> {
    pub fn insert(&mut self, filter: &str, subscriber: u64, value: T) {
        let node = filter.split('/').fold(self, |node, level| node.children.entry(level.into()).or_default());
        node.values.insert(subscriber, value);
    }

    pub fn remove(&mut self, filter: &str, subscriber: u64) {
        self.prune(filter.split('/'), subscriber);
    }

    /// Returns the values of all filters that match a name. Filters that begin with a wildcard match only if
    /// `includes_root` is set, and never a name that begins with `$`.
    pub fn matching(&self, name: &str, includes_root: bool) -> Vec<&T> {
        let (mut found, mut levels) = (Vec::new(), name.split('/'));
        if includes_root && !name.starts_with('$') {
            self.collect(levels, &mut found);
        } else if let Some(node) = levels.next().and_then(|level| self.children.get(level)) {
            node.collect(levels, &mut found);
        }
        found
    }

    /// Removes a subscriber's filter. Returns whether this node is then empty.
    fn prune(&mut self, mut levels: Split<'_, char>, subscriber: u64) -> bool {
        match levels.next() {
            None => _ = self.values.remove(&subscriber),
            Some(level) => {
                let is_empty =
                    self.children.get_mut(level).is_some_and(|node| node.prune(levels, subscriber));
                if is_empty {
                    self.children.remove(level);
                }
            }
        }
        self.values.is_empty() && self.children.is_empty()
    }

    fn collect<'a>(&'a self, mut levels: Split<'_, char>, found: &mut Vec<&'a T>) {
        if let Some(rest) = self.children.get("#") {
            found.extend(rest.values.values());
        }
        let Some(level) = levels.next() else { return found.extend(self.values.values()) };
        for node in [level, "+"].into_iter().filter_map(|level| self.children.get(level)) {
            node.collect(levels.clone(), found);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wildcards_match_as_specified_and_removed_filters_leave_nothing() {
        let (all, mut filters) = (["+", "a", "a/#", "a/+", "a/+/c", "a/b", "a/b/#"], Filters::default());
        all.iter().for_each(|filter| filters.insert(filter, 1, *filter));
        for (name, wanted) in [
            ("a", "+ a a/#"),
            ("a/", "a/# a/+"),
            ("a/b", "a/# a/+ a/b a/b/#"),
            ("a//c", "a/# a/+/c"),
            ("a/b/c/d", "a/# a/b/#"),
            ("ab", "+"),
            ("$a", ""),
        ] {
            let mut found: Vec<_> = filters.matching(name, true).into_iter().copied().collect();
            found.sort_unstable();
            assert_eq!(found.join(" "), wanted, "{name}");
        }
        assert_eq!(filters.matching("a", false).len(), 2);
        all.iter().for_each(|filter| filters.remove(filter, 1));
        assert!(filters.children.is_empty());
    }
}
