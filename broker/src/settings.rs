//! Broker settings.
//!
//! - [`config`]: all settings and their documentation; [`live`]: those that can change at runtime
//! - [`live_file`]: validation and storage of submitted live settings; [`live_watch`]: watches the live settings file

pub mod config;
pub mod live;
pub mod live_file;
pub mod live_watch;
