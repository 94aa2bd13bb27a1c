//! Message conversion between gRPC and remoting: `inbound` from producers, `outbound` to consumers. No I/O.

pub mod digest;
pub mod inbound;
pub mod outbound;

use frontend::names::is_reserved;
use protocol::properties::{self, names};

use crate::cluster::metadata::Topic;
use crate::error::{Result, require};
use crate::v2::MessageType;

const BORN_HOST: &str = "__BORNHOST";
const BORN_TIMESTAMP: &str = "BORN_TIMESTAMP";
const TRACE_CONTEXT: &str = "TRACE_CONTEXT";

/// Returns the message type that a topic accepts, or `None` if it accepts all.
pub fn accepted_type(topic: &Topic) -> Option<MessageType> {
    (topic.kind != "MIXED").then(|| MessageType::from_str_name(&topic.kind).unwrap_or(MessageType::Normal))
}

pub fn check_type(topic: &Topic, name: &str, kind: MessageType) -> Result<()> {
    let (accepted, actual) = (accepted_type(topic).unwrap_or(kind).as_str_name(), kind.as_str_name());
    require!(
        accepted == actual,
        MessagePropertyConflictWithType,
        "topic {name} has message.type={accepted} and takes no {actual} messages; use another topic{}",
        // Changing a type that was set on purpose would break the topic's other clients.
        match topic.kind.as_str() {
            "" | "UNSPECIFIED" =>
                format!(", or run gantry topic create {name} --type {actual} (MIXED accepts several types)"),
            _ => String::new(),
        }
    );
    Ok(())
}

/// Derives a message's type from its properties, as brokers do; the lowest rank wins.
fn type_of(text: &str) -> MessageType {
    let ranked = properties::entries(text).filter_map(|(name, value)| match name {
        names::TRANSACTION_PREPARED if value == "true" => Some((0, MessageType::Transaction)),
        names::DELAY | names::TIMER_DELIVER_MS | names::TIMER_DELAY_MS | names::TIMER_DELAY_SEC => {
            Some((1, MessageType::Delay))
        }
        names::SHARDING_KEY => Some((2, MessageType::Fifo)),
        names::PRIORITY => Some((3, MessageType::Priority)),
        names::LITE_TOPIC => Some((4, MessageType::Lite)),
        _ => None,
    });
    ranked.min().map_or(MessageType::Normal, |(_, kind)| kind)
}

#[cfg(test)]
mod tests;
