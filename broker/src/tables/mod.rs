//! What a broker knows besides messages: [`topics`], [`groups`], [`offsets`], [`users`], and, while it runs, [`clients`], [`locks`],
//! [`requesters`] and [`resets`] of offsets. [`persist`] keeps the first four on disk.

pub mod clients;
pub mod groups;
pub mod locks;
pub mod offsets;
pub mod persist;
pub mod requesters;
pub mod resets;
pub mod topics;
pub mod users;
