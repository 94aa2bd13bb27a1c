//! Decides which store id a member must have. A recorded id persists, so an empty or swapped volume is never accepted
//! as that store.

use crate::observed::StoreState;

/// The store ids of a member from each source.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Store<'a> {
    /// From the member's live settings.
    pub(crate) configured: Option<&'a str>,
    /// From the annotation on its PVC.
    pub(crate) annotated: Option<&'a str>,
    /// As the member reports it.
    pub(crate) reported: Option<&'a str>,
    pub(crate) state: Option<StoreState>,
    /// Whether the previous store was discarded.
    pub(crate) discarded: bool,
}

/// Returns the store id that the member must have, or `None` if any is accepted.
pub(crate) fn decide<'a>(store: &Store<'a>) -> Option<&'a str> {
    let good = matches!(store.state, Some(StoreState::Ok | StoreState::Recovering));
    let lost = matches!(store.state, Some(StoreState::VolumeLost | StoreState::StoreIdentityMismatch));
    let own = store.reported.filter(|_| good);

    if store.discarded && lost {
        return None;
    }
    if store.discarded && store.configured.is_none() {
        // Ignore the PVC annotation, which names the discarded store.
        return own;
    }
    store.configured.or(store.annotated).or(own)
}

#[cfg(test)]
mod tests {
    use super::*;
    use StoreState::{Ok, StoreIdentityMismatch, VolumeLost};

    #[test]
    fn expected_store_persists_unless_discarded() {
        let baseline = Store {
            configured: Some("a"),
            annotated: Some("a"),
            reported: Some("a"),
            state: Some(Ok),
            discarded: false,
        };
        let new = Store { configured: None, annotated: None, ..baseline };
        let swapped = Store { reported: Some("b"), state: Some(StoreIdentityMismatch), ..baseline };
        let lost = Store { reported: None, state: Some(VolumeLost), ..baseline };
        let cases = [
            ("a new member", Store { reported: None, state: None, ..new }, None),
            ("it has created its store", new, Some("a")),
            ("as it should be", baseline, Some("a")),
            (
                "settings are gone",
                Store { configured: None, reported: None, state: None, ..baseline },
                Some("a"),
            ),
            ("the volume of another", swapped, Some("a")),
            (
                "a new member with the volume of another",
                Store { configured: None, annotated: None, ..swapped },
                None,
            ),
            ("an empty volume", lost, Some("a")),
            ("discarded", Store { discarded: true, ..lost }, None),
            (
                "discarded and recreated",
                Store { discarded: true, configured: None, reported: Some("b"), ..baseline },
                Some("b"),
            ),
            ("discarded, but still present", Store { discarded: true, ..baseline }, Some("a")),
        ];
        for (name, store, expected) in cases {
            assert_eq!(decide(&store), expected, "{name}");
        }
    }
}
