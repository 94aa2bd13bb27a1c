//! What gateways and brokers exchange for MQTT, a Gantry extension. Bodies are in the [`crate::binary`] encoding. See
//! docs/internals/mqtt.md.
//!
//! - [`names`]: topic names and filters, and the properties of a stored message
//! - `state`: sessions and messages; `write`: MQTT_WRITE; `queries`: all other requests
//! - `truncations`: positions in a log that has lost its end

pub mod names;
mod queries;
mod read_fields;
mod state;
mod truncations;
mod write;

pub use queries::*;
pub use read_fields::*;
pub use state::*;
pub use truncations::*;
pub use write::*;
