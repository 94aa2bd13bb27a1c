//! The fixed queue list of an ordered topic, and its form in the topic's attributes. No I/O and no wire types, so that
//! servers, clients and the planner share it. `docs/internals/queue-lists.md` describes how keys move.
//!
//! | Module | Contents |
//! |---|---|
//! | `list` | the queues from which producers choose by key |
//! | `rearrange` | lists of the same length on other broker groups |
//! | `state` | what each broker group stores: the list, and the progress of a move |
//! | [`declared`] | the attributes that users set |
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod declared;
mod list;
mod rearrange;
mod state;

use std::collections::BTreeMap;

pub use list::{MAX_GO_ENTRIES, MAX_LIST_LENGTH, QueueList, Run};
pub use state::{Layout, LayoutState, Phase, has_list, is_state_attribute, only_stores_list};

/// The attributes of a topic.
pub type Attributes = BTreeMap<String, String>;

/// The error for text that is not a queue list or a part of its state.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not {expected}")]
pub struct ParseError {
    text: String,
    expected: &'static str,
}

impl ParseError {
    const MAX_QUOTED_CHARS: usize = 200;

    fn new(text: &str, expected: &'static str) -> ParseError {
        ParseError { text: text.chars().take(Self::MAX_QUOTED_CHARS).collect(), expected }
    }
}
