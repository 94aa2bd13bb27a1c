//! Broker settings.
//!
//! - [`config`]: all settings, with [`delay_levels`], [`pop`] and [`archive`]; [`live_values`]: those that can change at
//!   runtime
//! - [`live`]: their current values; [`live_file`]: validation and storage of submitted live settings

pub mod archive;
pub mod config;
pub mod delay_levels;
pub mod live;
pub mod live_file;
pub(crate) mod live_values;
pub mod pop;
