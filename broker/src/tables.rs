//! What a broker knows besides messages: [`topics`], [`groups`], [`offsets`], [`users`], and, while it runs, [`clients`], [`locks`],
//! [`requesters`] and [`resets`] of offsets. [`persist`] keeps the first four on disk, and [`limits`] bounds the first three.

pub mod clients;
pub mod fit;
pub mod groups;
pub mod limits;
pub mod locks;
pub mod offsets;
pub mod persist;
pub mod requesters;
pub mod resets;
pub mod topics;
pub mod users;
