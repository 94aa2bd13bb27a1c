//! Administrative requests, one file per resource. See "Administration of brokers" in docs/internals/protocol.md.

mod attributes;
pub mod cleaning;
pub mod connections;
pub mod consumers;
pub mod dead_letters;
pub mod deletion_lists;
pub mod disk;
pub mod find_messages;
pub mod groups;
pub mod ha;
pub mod lag_list;
pub mod lag_remedies;
pub mod message_state;
pub mod messages;
pub mod offsets;
mod pages;
pub mod queue_layouts;
pub mod queues;
pub mod replication;
pub mod runtime;
pub mod settings;
pub mod stats;
pub mod topics;
pub mod unsupported;
pub mod users;
