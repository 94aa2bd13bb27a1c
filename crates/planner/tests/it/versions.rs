//! The versions of the clusters in tests. A test names an earlier one only if it is about that release.

pub use manifest::versions::CURRENT;

/// A later patch release, to which tests upgrade.
pub const LATER: &str = concat!(env!("CARGO_PKG_VERSION_MAJOR"), ".", env!("CARGO_PKG_VERSION_MINOR"), ".99");
/// A patch release whose image cannot be pulled.
pub const BAD_VERSION: &str =
    concat!(env!("CARGO_PKG_VERSION_MAJOR"), ".", env!("CARGO_PKG_VERSION_MINOR"), ".666");
