//! The header of the response to MQTT_READ.

use super::Truncations;
use crate::frame::ExtWriter;
use crate::requests::EncodeExt;

/// What a master tells a gateway with every read.
#[derive(Debug)]
pub struct ReadFields {
    pub truncations: Truncations,
    /// Whether queues pause for a move of keys, which waits for the stored positions of sessions.
    pub awaits_positions: bool,
}

impl ReadFields {
    /// The field that is present while `awaits_positions` is true.
    pub const AWAITS_POSITIONS: &str = "awaitsPositions";
}

impl EncodeExt for ReadFields {
    fn encode(&self, w: &mut ExtWriter<'_>) {
        self.truncations.encode(w);
        if self.awaits_positions {
            w.text(ReadFields::AWAITS_POSITIONS, "true");
        }
    }
}
