//! The settings that all Tokio runtimes of a broker share.

use tokio::runtime::Builder;

/// Returns the builder of a runtime whose workers release unused memory when they become idle.
pub fn builder() -> Builder {
    let mut builder = daemon::startup::runtime_builder();
    builder.on_thread_park(store::heap::release_if_due);
    builder
}
