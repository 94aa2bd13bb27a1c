//! How messages are found for consumers: [`waiting`], who waits for some; [`selector`], what a consumer asks for, by [`tags`] or
//! by an expression, [`filter`]; `suggest`, which member a
//! consumer is to ask next; `redirects`, pulls sent to the master; `remade`, those that go
//! on in a topic made again; `in_memory` and `memory`, what need not be read from disk;
//! [`cursor`], for whoever reads a system topic; [`by_tag`], for queries of tools.

pub mod by_tag;
pub mod cursor;
pub mod filter;
pub(crate) mod in_memory;
mod memory;
pub(crate) mod redirects;
pub(crate) mod remade;
pub mod selector;
pub(crate) mod suggest;
pub mod tags;
pub mod waiting;
